---
# A GitHub Actions workflow. The role must trust GitHub's OIDC provider. PRIMACY_URL is the URL of the release that the nodes run.
name: Maintain the database
"on":
  schedule:
    - cron: "7,37 3-4 * * 0" # in the window, and several times, because GitHub may delay or drop a run
  workflow_dispatch:
permissions: {id-token: write, contents: read}
jobs:
  maintain:
    runs-on: ubuntu-latest
    env:
      URL: ${{ vars.PRIMACY_URL }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: {python-version: "3.13"}
      - run: pip install 'ansible>=12,<13' boto3 pyjwt zstandard "primacy[controller] @ $URL"
      - run: ansible-galaxy collection install --no-deps "$URL"
      - uses: aws-actions/configure-aws-credentials@v4
        with:
          role-to-assume: arn:aws:iam::123456789012:role/shop-controller
          role-duration-seconds: 21600
          aws-region: eu-central-1
      - run: primacy -i inventory/shop maintain
