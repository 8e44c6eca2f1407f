import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import org.postgresql.PGConnection;

/** JDBC with its defaults, as tools/rehearsal/clients/stranded.py describes. */
public class Stranded {
    interface Work {
        void run() throws SQLException;
    }

    static Connection connect() throws SQLException {
        var env = System.getenv();
        var url = "jdbc:postgresql://" + env.get("PGHOST") + ":" + env.get("PGPORT") + "/" + env.get("PGDATABASE");
        return DriverManager.getConnection(url, env.get("PGUSER"), env.get("PGPASSWORD"));
    }

    static void start(String kind, Work work) {
        new Thread(() -> {
            try {
                work.run();
            } catch (SQLException lost) {
                System.out.println(kind + " " + System.currentTimeMillis() / 1000.0);
            }
        }).start();
    }

    public static void main(String[] words) throws Exception {
        Connection idle = connect(), waiting = connect(), sending = connect();
        start("idle", () -> idle.unwrap(PGConnection.class).getNotifications(0));
        start("waiting", () -> waiting.createStatement().execute("select pg_sleep(3600)"));
        sending.createStatement().execute("select pg_sleep(0.1)");
        System.out.println("ready");
        System.in.read();
        start("sending", () -> sending.createStatement().execute("select length('" + "x".repeat(1000000) + "')"));
    }
}
