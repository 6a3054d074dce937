import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.sql.DriverManager;

/** Connects with the JDBC URL on standard input, and prints the result of the query in the first argument. */
public class Once {
    public static void main(String[] arguments) throws Exception {
        var url = new BufferedReader(new InputStreamReader(System.in)).readLine();
        try (var connection = DriverManager.getConnection(url);
                var rows = connection.createStatement().executeQuery(arguments[0])) {
            rows.next();
            System.out.println(rows.getString(1));
        }
    }
}
