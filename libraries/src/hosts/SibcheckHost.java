import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.FileOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Array;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.InaccessibleObjectException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Parameter;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.nio.Buffer;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Executes calls on the public static methods of a Java adapter. See docs/reference/library-protocol.md. */
public final class SibcheckHost {
    /** A method does not fit the adapter's model. */
    private static final class Misuse extends RuntimeException {
        private static final long serialVersionUID = 1;

        Misuse(String message) {
            super(message);
        }
    }

    /** Reads the JSON of a request, which has no spaces and only integers. */
    private static final class Parser {
        private final String text;
        private int at;

        Parser(String text) {
            this.text = text;
        }

        private boolean skips(String word) {
            boolean matches = text.startsWith(word, at);
            at += matches ? word.length() : 0;
            return matches;
        }

        Object value() {
            if (skips("[")) {
                List<Object> items = new ArrayList<>();
                for (; !skips("]"); skips(",")) {
                    items.add(value());
                }
                return items;
            } else if (skips("{")) {
                Map<Object, Object> entries = new LinkedHashMap<>();
                for (; !skips("}"); skips(",")) {
                    Object key = value();
                    skips(":");
                    entries.put(key, value());
                }
                return entries;
            } else if (skips("\"")) {
                return string();
            } else if (skips("true")) {
                return true;
            } else if (skips("false")) {
                return false;
            } else if (skips("null")) {
                return null;
            }
            int start = at++;
            while ("0123456789.e+-".indexOf(text.charAt(at)) >= 0) {
                at++;
            }
            String number = text.substring(start, at);
            if (number.contains(".") || number.contains("e")) {
                return Double.valueOf(number);
            }
            return Long.parseUnsignedLong(number);
        }

        private String string() {
            StringBuilder result = new StringBuilder();
            while (!skips("\"")) {
                if (skips("\\u")) {
                    result.append((char) Integer.parseInt(text.substring(at, at += 4), 16));
                } else if (skips("\\")) {
                    result.append("\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(text.charAt(at++))));
                } else {
                    result.append(text.charAt(at++));
                }
            }
            return result.toString();
        }
    }

    private final Map<String, Method> methods = new TreeMap<>();
    private final Map<String, Object> contract = new TreeMap<>();
    private final Map<Object, Object> variables = new HashMap<>();
    private final Object unsafe;
    private final Method allocate;
    private final Random generator;

    private SibcheckHost(Class<?> adapter) throws ReflectiveOperationException {
        Field instance = Class.forName("sun.misc.Unsafe").getDeclaredField("theUnsafe");
        instance.setAccessible(true);
        unsafe = instance.get(null);
        allocate = unsafe.getClass().getMethod("allocateInstance", Class.class);
        for (Field field : adapter.getFields()) {
            field.setAccessible(true);
            Object value = Modifier.isStatic(field.getModifiers()) ? field.get(null) : null;
            if (value instanceof String || value instanceof Number || value instanceof Boolean || value instanceof String[]) {
                contract.put(snakeCase(field.getName()), value);
            }
        }
        for (Method method : adapter.getMethods()) {
            if (Modifier.isStatic(method.getModifiers())) {
                method.setAccessible(true);
                methods.put(method.getName().equals("create") ? "new" : snakeCase(method.getName()), method);
            }
        }
        // The type of an amount limits a counter.
        Method increment = methods.get("increment");
        if ("counter".equals(contract.get("model")) && increment != null && increment.getParameterCount() > 1) {
            Class<?> amount = increment.getParameterTypes()[1];
            if (amount == int.class || amount == Integer.class) {
                contract.putIfAbsent("max_counter", Integer.MAX_VALUE);
            } else if (amount == short.class || amount == Short.class) {
                contract.putIfAbsent("max_counter", Short.MAX_VALUE);
            }
        }
        List<String> names = new ArrayList<>(methods.keySet());
        names.add("__show__");
        generator = globalGenerator();
        if (generator != null) {
            names.add("__seed__");
        }
        contract.put("functions", names);
    }

    /** The generator of {@code Math.random}, or null if this JDK hides it. */
    private Random globalGenerator() {
        try {
            Field field = Class.forName("java.lang.Math$RandomNumberGeneratorHolder").getDeclaredField("randomNumberGenerator");
            Class<?> type = unsafe.getClass();
            Object base = type.getMethod("staticFieldBase", Field.class).invoke(unsafe, field);
            Object offset = type.getMethod("staticFieldOffset", Field.class).invoke(unsafe, field);
            return (Random) type.getMethod("getObject", Object.class, long.class).invoke(unsafe, base, offset);
        } catch (ReflectiveOperationException | ClassCastException hidden) {
            return null;
        }
    }

    private static String snakeCase(String name) {
        return name.replaceAll("([a-z])([A-Z])", "$1_$2").toLowerCase(Locale.ROOT);
    }

    private static String toJson(Object value) {
        if (value == null || value instanceof Number || value instanceof Boolean) {
            return String.valueOf(value);
        } else if (value instanceof Enum<?> constant) {
            return toJson(constant.name());
        } else if (value instanceof Object[] items) {
            return toJson(Arrays.asList(items));
        } else if (value instanceof Set<?> items) {
            return items.stream().map(SibcheckHost::toJson).sorted().collect(Collectors.joining(",", "[", "]"));
        } else if (value instanceof Iterable<?> items) {
            StringJoiner text = new StringJoiner(",", "[", "]");
            items.forEach(item -> text.add(toJson(item)));
            return text.toString();
        } else if (value instanceof Map<?, ?> entries) {
            StringJoiner text = new StringJoiner(",", "{", "}");
            entries.forEach((key, item) -> text.add(toJson(String.valueOf(key)) + ":" + toJson(item)));
            return text.toString();
        } else if (value instanceof CharSequence letters) {
            StringBuilder text = new StringBuilder("\"");
            letters.chars().forEach(c -> text.append(c < ' ' || c > '~' || c == '"' || c == '\\' ? String.format("\\u%04x", c) : (char) c));
            return text.append('"').toString();
        }
        throw new Misuse("a " + value.getClass().getName() + " is no plain data");
    }

    /** The instance fields of a class, or null if one is closed to reflection, as those of strings are. */
    private static List<Field> fields(Class<?> type) {
        List<Field> fields = new ArrayList<>();
        for (; type != null; type = type.getSuperclass()) {
            for (Field field : type.getDeclaredFields()) {
                if (!Modifier.isStatic(field.getModifiers())) {
                    fields.add(field);
                }
            }
        }
        try {
            Field.setAccessible(fields.toArray(new Field[0]), true);
        } catch (InaccessibleObjectException closed) {
            return null;
        }
        return fields;
    }

    private final Map<Class<?>, List<Field>> copiedFields = new HashMap<>();

    /** Copies the closed classes of the JDK that hold bytes or text, and that reading or writing changes. Others are shared. */
    private static Object copyClosed(Object value) {
        if (value instanceof ByteBuffer bytes) {
            ByteBuffer own = bytes.isDirect() ? ByteBuffer.allocateDirect(bytes.capacity()) : ByteBuffer.allocate(bytes.capacity());
            return own.put(bytes.duplicate().clear()).limit(bytes.limit()).position(bytes.position()).order(bytes.order());
        } else if (value instanceof Buffer buffer) {
            return buffer.duplicate();
        } else if (value instanceof StringBuilder text) {
            return new StringBuilder(text);
        } else if (value instanceof StringBuffer text) {
            return new StringBuffer(text);
        } else if (value instanceof ByteArrayInputStream input && input.getClass() == ByteArrayInputStream.class) {
            input.mark(0);
            byte[] rest = input.readAllBytes();
            input.reset();
            return new ByteArrayInputStream(rest);
        } else if (value instanceof ByteArrayOutputStream output && output.getClass() == ByteArrayOutputStream.class) {
            ByteArrayOutputStream own = new ByteArrayOutputStream();
            own.writeBytes(output.toByteArray());
            return own;
        }
        return value;
    }

    /** Copies an object field by field. Constants and lambdas are taken to be immutable. */
    private Object copy(Object value, Map<Object, Object> copies) throws ReflectiveOperationException {
        if (value == null || value instanceof Enum<?> || copies.containsKey(value)) {
            return copies.getOrDefault(value, value);
        }
        Class<?> type = value.getClass();
        if (type.isArray()) {
            Object own = Array.newInstance(type.getComponentType(), Array.getLength(value));
            copies.put(value, own);
            for (int at = 0; at < Array.getLength(value); at++) {
                Array.set(own, at, copy(Array.get(value, at), copies));
            }
            return own;
        }
        if (!copiedFields.containsKey(type)) {
            copiedFields.put(type, type.isHidden() || type == Class.class || type == java.util.UUID.class ? null : fields(type));
        }
        List<Field> fields = copiedFields.get(type);
        if (fields == null || fields.isEmpty()) {
            return copies.computeIfAbsent(value, SibcheckHost::copyClosed);
        } else if (type.isRecord()) {
            Constructor<?> constructor = type.getDeclaredConstructor(
                    Arrays.stream(type.getRecordComponents()).map(RecordComponent::getType).toArray(Class<?>[]::new));
            constructor.setAccessible(true);
            Object[] components = new Object[fields.size()];
            for (int at = 0; at < components.length; at++) {
                components[at] = copy(fields.get(at).get(value), copies);
            }
            return constructor.newInstance(components);
        }
        Object own = allocate.invoke(unsafe, type);
        copies.put(value, own);
        for (Field field : fields) {
            field.set(own, copy(field.get(value), copies));
        }
        return own;
    }

    /** An object as its library prints it, or else by its fields. */
    private static String show(Object value, boolean withFields) throws ReflectiveOperationException {
        boolean isPlain = value == null || value.getClass().getMethod("toString").getDeclaringClass() != Object.class;
        if (isPlain || value.getClass().isArray()) {
            return Arrays.deepToString(new Object[] {value}).replaceAll("(?s)^.|.$", "");
        }
        StringJoiner text = new StringJoiner(", ", value.getClass().getSimpleName() + "(", ")");
        List<Field> fields = withFields ? fields(value.getClass()) : null;
        for (Field field : fields == null ? List.<Field>of() : fields) {
            text.add(field.getName() + "=" + show(field.get(value), false));
        }
        return text.toString();
    }

    /** Converts an integer to the type of a parameter, which also takes the number in a name. Other values stay as they are. */
    private static Object fit(Object value, Type type) {
        Object plain = value instanceof String name && name.matches("n\\d+") ? Long.valueOf(name.substring(1)) : value;
        if (!(plain instanceof Long number)) {
            return value;
        } else if (type == int.class || type == Integer.class) {
            return number.intValue();
        } else if (type == short.class || type == Short.class) {
            return number.shortValue();
        } else if (type == double.class || type == Double.class) {
            return number.doubleValue();
        }
        return type == long.class || type == Long.class ? number : value;
    }

    /** Converts an argument of a request to the type of its parameter. */
    private Object argument(Object given, Parameter parameter) {
        if (given instanceof Long) {
            return variables.get(given);
        } else if (given instanceof Map<?, ?> body && body.get("calls") instanceof List<?> calls) {
            return (Runnable) () -> calls.forEach(call -> callWithin((List<?>) call));
        } else if (given instanceof Map<?, ?> list) {
            return new ArrayList<>(((List<?>) list.get("variables")).stream().map(variables::get).toList());
        }
        Object value = given instanceof List<?> boxed ? boxed.get(0) : given;
        if (value instanceof Map<?, ?> counters && parameter.getParameterizedType() instanceof ParameterizedType map) {
            Type[] types = map.getActualTypeArguments();
            Map<Object, Object> fitted = new LinkedHashMap<>();
            counters.forEach((actor, counter) -> fitted.put(fit(actor, types[0]), fit(counter, types[types.length - 1])));
            return fitted;
        }
        return fit(value, parameter.getType());
    }

    /** Calls a method, which may leave out the last parameters. */
    private Object call(String name, List<?> given) throws ReflectiveOperationException {
        if (name.equals("__seed__")) {
            generator.setSeed((Long) ((List<?>) given.get(0)).get(0));
            return null;
        }
        Method method = methods.get(name);
        if (method == null) {
            Object value = variables.get(given.get(0));
            return name.equals("copy") ? copy(value, new IdentityHashMap<>()) : show(value, true);
        }
        Parameter[] parameters = method.getParameters();
        Object[] arguments = new Object[Math.min(parameters.length, given.size())];
        for (int at = 0; at < arguments.length; at++) {
            arguments[at] = argument(given.get(at), parameters[at]);
        }
        Object result;
        try {
            result = method.invoke(null, arguments);
        } catch (IllegalArgumentException unfit) {
            throw new Misuse("its parameters do not fit its arguments: " + unfit.getMessage());
        }
        boolean mayChangeFirst = "clock".equals(contract.get("model")) && (name.equals("increment") || name.equals("merge"));
        return mayChangeFirst && method.getReturnType() == void.class ? arguments[0] : result;
    }

    /** Makes a call of a transaction. */
    private void callWithin(List<?> call) {
        try {
            call((String) call.get(0), (List<?>) call.get(1));
        } catch (ReflectiveOperationException thrown) {
            throw thrown.getCause() instanceof RuntimeException cause ? cause : new RuntimeException(thrown.getCause());
        }
    }

    /** The fields of a response for a call that has thrown. */
    private static Map<String, Object> describe(Throwable error, int call) {
        Map<String, Object> fields = new TreeMap<>();
        StringBuilder traceback = new StringBuilder();
        for (StackTraceElement frame : error.getStackTrace()) {
            if (frame.getClassName().startsWith("jdk.internal.reflect") || frame.getClassName().startsWith("SibcheckHost")) {
                break;
            }
            traceback.append("at ").append(frame).append('\n');
            if (frame.getModuleName() == null) {
                String place = frame.getMethodName() + " of " + frame.getFileName();
                fields.putIfAbsent("origin", Map.of("type", error.getClass().getSimpleName(), "place", place, "line", Math.max(0, frame.getLineNumber())));
            }
        }
        fields.put("call", call);
        fields.put("message", error instanceof Misuse ? error.getMessage() : error.toString());
        fields.put("traceback", traceback.toString());
        fields.put("misuse", error.getClass().getSimpleName().equals("Misuse"));
        fields.put("recoverable", error instanceof Exception);
        return fields;
    }

    /** Makes the calls of one request, up to the first that throws, and returns the response. */
    private String execute(List<?> calls) {
        StringJoiner results = new StringJoiner(",", "{\"results\":[", "],\"error\":");
        for (int at = 0; at < calls.size(); at++) {
            List<?> call = (List<?>) calls.get(at);
            try {
                Object result = call((String) call.get(0), (List<?>) call.get(2));
                if (call.get(1) instanceof Long variable) {
                    if (result == null && "process-clock".equals(contract.get("model"))) {
                        throw new Misuse("it returned nothing");
                    }
                    variables.put(variable, result);
                } else if ((Boolean) call.get(1)) {
                    results.add(toJson(result));
                }
            } catch (InvocationTargetException thrown) {
                return results + toJson(describe(thrown.getCause(), at)) + "}";
            } catch (ReflectiveOperationException | RuntimeException | StackOverflowError own) {
                return results + toJson(describe(own instanceof Misuse ? own : new Misuse(own.toString()), at)) + "}";
            }
        }
        return results + "null}";
    }

    /** Declares the contract of the class with this name, and responds to each line of calls. */
    public static void main(String[] arguments) throws Exception {
        PrintStream responses = new PrintStream(new FileOutputStream("/dev/fd/3"), true, StandardCharsets.UTF_8);
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        SibcheckHost host = new SibcheckHost(Class.forName(arguments[0]));
        responses.println(toJson(host.contract));
        for (String line = requests.readLine(); line != null; line = requests.readLine()) {
            responses.println(host.execute((List<?>) new Parser(line).value()));
        }
        System.exit(0);
    }
}
