import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;

/** Appends through pgJDBC with a query timeout: one line of input for each attempt, and one of output. */
public class Append {
    static String attempt(Connection connection, String[] numbers) throws SQLException {
        try (var statement = connection.prepareStatement("select list_append.append(?, ?, ?)")) {
            statement.setQueryTimeout(1);
            for (int place = 0; place < numbers.length; place++) {
                statement.setInt(place + 1, Integer.parseInt(numbers[place]));
            }
            var rows = statement.executeQuery();
            rows.next();
            return rows.getString(1);
        }
    }

    public static void main(String[] words) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        Connection connection = null;
        for (String line; (line = input.readLine()) != null; ) {
            try {
                if (connection == null || connection.isClosed()) {
                    connection = DriverManager.getConnection(words[0]);
                }
                System.out.println("ok " + attempt(connection, line.split(" ")));
            } catch (SQLException failure) {
                System.out.println("error " + failure.toString().replace('\n', ' '));
                if (connection != null && !"57014".equals(failure.getSQLState())) {
                    connection.close();
                }
            }
        }
    }
}
