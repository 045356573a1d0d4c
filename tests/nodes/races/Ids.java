import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** Ids from a pool of threads. The argument is "racy" or "locked". Unknown requests are ignored. */
public class Ids {
    private static int last;

    private static String field(String line, String name) {
        int start = line.indexOf('"' + name + "\":") + name.length() + 3;
        return line.substring(start).split("[,}]")[0].replace("\"", "");
    }

    private static int nextId(Object lock) {
        synchronized (lock) {
            int number = last + 1;
            System.err.println("issuing " + number);
            last = number;
            return number;
        }
    }

    private static void handle(String line, Object lock) {
        String type = field(line, "type");
        String node = field(line, "dest");
        String body = "\"type\":\"" + type + "_ok\",\"in_reply_to\":" + field(line, "msg_id");
        if (type.equals("generate")) {
            body += ",\"id\":\"" + node + "-" + nextId(lock) + '"';
        } else if (!type.equals("init")) {
            return;
        }
        System.out.println("{\"src\":\"" + node + "\",\"dest\":\"" + field(line, "src") + "\",\"body\":{" + body + "}}");
    }

    public static void main(String[] args) throws IOException {
        ExecutorService pool = Executors.newFixedThreadPool(4);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String request = line;
            pool.execute(() -> handle(request, args[0].equals("locked") ? pool : request));
        }
        pool.shutdown();
    }
}
