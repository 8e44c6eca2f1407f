// node-postgres, with its cursors and COPY streams. The interface is described in cases.py.
const fs = require("node:fs");
const { Readable } = require("node:stream");
const { pipeline } = require("node:stream/promises");
const { setTimeout: sleep } = require("node:timers/promises");
const { Client, Pool } = require("pg");
const copy = require("pg-copy-streams");
const Cursor = require("pg-cursor");

const ssl = { ca: fs.readFileSync(process.env.PGSSLROOTCERT), host: process.env.PGHOST };
const item = (id) => ({ name: "item", text: "select name from items where id = $1", values: [id] });
const note = (id) => ({ text: "insert into notes values ($1)", values: [id] });
const opened = [];

async function connect(options) {
  const db = new Client({ ssl, ...options }).on("error", () => {}); // the query fails too
  opened.push(db);
  await db.connect();
  return db;
}

const cases = {
  async prepared_statements(db) {
    const first = await db.query(item(1));
    await (await connect()).query("begin"); // takes the server connection in transaction mode
    await db.query(note(1));
    return [first.rows, (await db.query(item(2))).rows];
  },
  async savepoints(db) {
    for (const query of ["begin", item(1), note(10), "savepoint a"]) await db.query(query);
    const code = await db.query(note(10)).catch((error) => error.code);
    for (const query of ["rollback to a", note(11), "commit"]) await db.query(query);
    return [code, (await db.query("select id from notes where id between $1 and 19 order by id", [10])).rows];
  },
  async cursor(db) {
    const cursor = db.query(new Cursor("select id from items where id > $1 order by id", [10]));
    const rows = [await cursor.read(2), await cursor.read(2)];
    await cursor.close();
    return [rows, (await db.query(item(1))).rows];
  },
  async copy_in_and_out(db) {
    const read = await db.query(copy.to("copy items to stdout")).toArray();
    const target = db.query(copy.from("copy notes from stdin"));
    await pipeline(Readable.from(["20\ta\n", "21\tb\n"]), target);
    return [Buffer.concat(read).length, target.rowCount];
  },
  async pool() {
    const pool = new Pool({ ssl, max: 3 });
    opened.push(pool);
    const results = await Promise.all([1, 2, 3, 4, 5, 6, 7, 8].map((id) => pool.query(item(id))));
    return results.map((result) => result.rows);
  },
  async startup_statement_timeout() {
    return (await (await connect({ statement_timeout: 420000 })).query("show statement_timeout")).rows;
  },
};

(async () => {
  for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(cases)) {
    const answer = connect().then(cases[name]).then(JSON.stringify, (error) => `failed: ${error.message}`);
    console.log(`${name}\t${await Promise.race([answer, sleep(30000, "failed: no answer")])}`);
    await Promise.race([Promise.allSettled(opened.splice(0).map((db) => db.end())), sleep(5000)]);
  }
  process.exit(0);
})();
