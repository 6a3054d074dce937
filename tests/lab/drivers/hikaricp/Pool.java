import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.sql.SQLException;

/** A pool of a Java application. ../../change/drivers.rs says what it reads and tells. */
public class Pool {
    static final int WORKERS = 20;
    static final long STARTED = System.nanoTime();

    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        var address = URI.create(input.readLine());
        var login = address.getAuthority().replaceFirst("@[^@]*$", "").split(":", 2);
        var query = address.getQuery() == null ? "" : "?" + address.getQuery();
        var config = new HikariConfig();
        config.setJdbcUrl("jdbc:postgresql://" + address.getAuthority().replaceFirst(".*@", "") + address.getPath() + query);
        config.setUsername(login[0]);
        config.setPassword(login[1]);
        config.setMaximumPoolSize(WORKERS);
        if (arguments[0].equals("advised")) {
            config.setConnectionTimeout(10_000);
            config.addDataSourceProperty("connectTimeout", "5");
            config.addDataSourceProperty("socketTimeout", "10");
        }
        var pool = new HikariDataSource(config);
        for (int worker = 1; worker <= WORKERS; worker++) {
            int number = worker;
            var thread = new Thread(() -> work(pool, number));
            thread.setDaemon(true);
            thread.start();
        }
        while (input.readLine() != null) {}
        System.exit(0);
    }

    /** Writes a row every half second, and tries again at once when that failed. */
    static void work(HikariDataSource pool, int worker) {
        for (;;) {
            try (var connection = pool.getConnection();
                    var statement = connection.prepareStatement("INSERT INTO pooled (worker) VALUES (?)")) {
                statement.setInt(1, worker);
                statement.executeUpdate();
                tell(worker, "ok");
            } catch (SQLException error) {
                tell(worker, "failed " + error.getMessage().replaceAll("\\s+", " "));
                pause(50);
                continue;
            }
            pause(500);
        }
    }

    /** Prints one line at once. */
    static void tell(int worker, String outcome) {
        System.out.println((System.nanoTime() - STARTED) / 1_000_000 + " " + worker + " " + outcome);
    }

    static void pause(long milliseconds) {
        try {
            Thread.sleep(milliseconds);
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }
}
