// The PostgreSQL JDBC driver. The interface is described in cases.py.
import java.io.*;
import java.sql.*;
import java.util.*;
import java.util.concurrent.*;
import org.postgresql.PGConnection;

public class JdbcClient {
    interface Case { Object run(Connection db) throws Exception; }

    static final String ITEM = "select name from items where id = ?", NOTE = "insert into notes values (?)";
    static final Map<String, Case> CASES = new LinkedHashMap<>();

    static Connection connect(String options) throws SQLException {
        var env = System.getenv();
        var url = "jdbc:postgresql://%s:%s/%s?sslmode=%s&sslrootcert=%s%s".formatted(env.get("PGHOST"),
            env.get("PGPORT"), env.get("PGDATABASE"), env.get("PGSSLMODE"), env.get("PGSSLROOTCERT"), options);
        return DriverManager.getConnection(url, env.get("PGUSER"), env.get("PGPASSWORD"));
    }

    static List<String> run(Connection db, String sql, Object... values) throws SQLException {
        try (var statement = db.prepareStatement(sql)) {
            for (int i = 0; i < values.length; i++) statement.setObject(i + 1, values[i]);
            var found = new ArrayList<String>();
            if (statement.execute()) for (var rows = statement.getResultSet(); rows.next();) found.add(rows.getString(1));
            return found;
        }
    }

    static String stateOf(Callable<?> failing) throws Exception {
        try { return "no error: " + failing.call(); } catch (SQLException error) { return error.getSQLState(); }
    }

    static {
        CASES.put("prepared_statements", db -> {
            for (int id = 1; id < 9; id++) run(db, ITEM, id); // the fifth is prepared on the server
            try (var other = connect("")) {
                other.setAutoCommit(false);
                run(other, "select 1"); // takes the server connection in transaction mode
                run(db, NOTE, 1);
                return List.of(run(db, ITEM, 9), db.isValid(20), run(db, "select 0.1::float8 + 0.2"));
            }
        });
        CASES.put("savepoints", db -> {
            db.setAutoCommit(false);
            run(db, ITEM, 1);
            run(db, NOTE, 10);
            var savepoint = db.setSavepoint();
            var state = stateOf(() -> run(db, NOTE, 10));
            db.rollback(savepoint);
            db.commit();
            return List.of(state, run(db, "select id from notes where id = 10"));
        });
        CASES.put("batch", db -> {
            var insert = db.prepareStatement(NOTE, Statement.RETURN_GENERATED_KEYS);
            for (int id = 1000; id < 1600; id++) { insert.setInt(1, id); insert.addBatch(); }
            int count = insert.executeBatch().length;
            for (int id : new int[] {2000, 1000, 2001}) { insert.setInt(1, id); insert.addBatch(); }
            return List.of(count, stateOf(insert::executeBatch), run(db, "select count(*) from notes where id >= 1000"));
        });
        CASES.put("cursor", db -> {
            db.setAutoCommit(false);
            db.setReadOnly(true);
            var select = db.prepareStatement("select id from items");
            select.setFetchSize(100);
            int sum = 0;
            for (var rows = select.executeQuery(); rows.next();) sum += rows.getInt(1);
            db.commit();
            return sum;
        });
        CASES.put("copy_in_and_out", db -> {
            var copy = db.unwrap(PGConnection.class).getCopyAPI();
            return List.of(copy.copyOut("copy items to stdout", new StringWriter()),
                copy.copyIn("copy notes from stdin", new StringReader("20\ta\n21\tb\n")));
        });
        CASES.put("large_object", db -> {
            db.setAutoCommit(false);
            var objects = db.unwrap(PGConnection.class).getLargeObjectAPI();
            long oid = objects.createLO();
            try (var object = objects.open(oid)) { object.write("hello".getBytes()); }
            db.commit();
            try (var object = objects.open(oid)) { return new String(object.read(10)); }
        });
        CASES.put("cancel", db -> {
            var slow = db.createStatement();
            slow.setQueryTimeout(3);
            return List.of(stateOf(() -> slow.execute("select pg_sleep(60)")), run(db, ITEM, 1));
        });
        CASES.put("serializable", db -> {
            db.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE); // for the session
            db.setAutoCommit(false);
            try (var other = connect("")) {
                other.setAutoCommit(false);
                run(other, "select 1");
                return run(db, "select current_setting('transaction_isolation') from items limit 1");
            }
        });
        CASES.put("startup_search_path", db -> {
            try (var other = connect("&currentSchema=other")) { return run(other, "select count(*) from items"); }
        });
    }

    public static void main(String[] names) throws Exception {
        var threads = Executors.newCachedThreadPool();
        for (var name : names.length > 0 ? List.of(names) : CASES.keySet()) {
            Future<Object> work = threads.submit(() -> { try (var db = connect("")) { return CASES.get(name).run(db); } });
            Object answer;
            try { answer = work.get(30, TimeUnit.SECONDS); }
            catch (TimeoutException late) { answer = "failed: no answer"; }
            catch (ExecutionException error) { answer = "failed: " + error.getCause().toString().replace('\n', ' '); }
            System.out.println(name + "\t" + answer);
        }
        System.exit(0);
    }
}
