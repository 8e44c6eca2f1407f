// node-postgres with its defaults, as tools/rehearsal/clients/stranded.py describes.
const { Client } = require("pg");

const failed = new Set();
function report(kind) {
  if (!failed.has(kind)) console.log(kind, Date.now() / 1000);
  failed.add(kind);
}

async function connect(kind) {
  const client = new Client();
  client.on("error", () => report(kind));
  await client.connect();
  return client;
}

(async () => {
  const [, waiting, sending] = await Promise.all(["idle", "waiting", "sending"].map(connect));
  waiting.query("select pg_sleep(3600)").catch(() => report("waiting"));
  await sending.query("select pg_sleep(0.1)");
  console.log("ready");
  process.stdin.once("data", () =>
    sending.query("select length($1)", ["x".repeat(1e6)]).catch(() => report("sending")),
  );
})();
