#!/bin/sh
# Install the wheel into a virtual environment in RELEASE_DIR and pack it for other nodes, or unpack such an archive.
# usage: install_release.sh RELEASE_DIR WHEEL [PIP_ARGUMENT…]
#        install_release.sh RELEASE_DIR packed.tar.gz
set -eu
release=$1 brought=$2
shift 2
cd "$release"

install_wheel() {
    # Run pip directly from the wheel that python3-venv ships: installing it would take longer than installing the agent.
    pip=$(ls /usr/share/python-wheels/pip-*.whl)
    rm -rf venv
    python3 -m venv --without-pip --symlinks venv
    # --no-compile, because most of the SDK is never imported. The imports below compile what the agent needs; doing so at its first
    # start would use up seconds of the remaining lease.
    PYTHONPATH=$pip venv/bin/python -m pip install --quiet --disable-pip-version-check --no-input --no-cache-dir \
        --no-compile "$@" --constraint constraints.txt "./$brought"
    ln -sfn venv/bin bin
    # Isolated mode: it runs as root, and no PYTHON variable of its caller may choose its code.
    sed -i '1s/python$/python -I/' venv/bin/primacy-node
    # The timers' programs cannot write here, and would compile their modules at every start.
    venv/bin/python -m compileall -q venv/lib/python3*/site-packages/failover_agent venv/lib/python3*/site-packages/primacy*/
    venv/bin/python - <<'IMPORT'
import botocore.session
import primacy.node.ctl.main
import failover_agent.daemon
import primacy.node.ctl.doctor.command

for service in ("dynamodb", "ec2"):
    botocore.session.get_session().create_client(
        service, region_name="us-east-1", aws_access_key_id="-", aws_secret_access_key="-"
    )
IMPORT
    tar -cz -f packed.tar.gz venv bin
}

case $brought in
*.whl) install_wheel "$@" ;;
*)
    rm -rf venv
    tar -xz -f "$brought"
    ;;
esac
bin/failoverctl --help >/dev/null
sync -f .
touch .complete
# Delete every release except this one and the one in use.
in_use=$(readlink -f ../../current || true)
for other in ../*/; do
    other=$(readlink -f "$other")
    [ "$other" = "$release" ] || [ "$other" = "$in_use" ] || rm -rf "$other"
done
