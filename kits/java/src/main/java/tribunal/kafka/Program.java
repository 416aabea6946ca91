package tribunal.kafka;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.DigestInputStream;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.Locale;
import java.util.UUID;

/** Finds the {@code tribunal} program, and extracts the copy in the jar if necessary. */
final class Program {
    static final String VARIABLE = "TRIBUNAL_PROGRAM";

    private Program() {}

    /** Returns the explicit program if it is not null, then the program in the environment, and otherwise the bundled program. */
    static Path find(Path explicit) {
        if (explicit != null) {
            return existing(explicit, "Correct the `program` option, or remove it");
        }
        String variable = System.getenv(VARIABLE);
        if (variable != null && !variable.isEmpty()) {
            return existing(Path.of(variable), "Correct " + VARIABLE + ", or unset it");
        }
        return extract(platform(), cacheDirectory());
    }

    private static Path existing(Path program, String advice) {
        if (!Files.isRegularFile(program) || !Files.isExecutable(program)) {
            throw new TribunalException(
                    "startup-failed", program + " is not an executable file. " + advice + " to use the program in the jar.");
        }
        return program.toAbsolutePath();
    }

    /** Returns the name of this platform's resource directory, such as {@code linux-x86_64}. The build script uses the same names. */
    static String platform() {
        String name = System.getProperty("os.name").toLowerCase(Locale.ROOT);
        String system = name.startsWith("windows") ? "windows" : name.startsWith("mac") ? "macos" : name;
        String architecture = System.getProperty("os.arch");
        return system + "-" + switch (architecture) {
            case "amd64" -> "x86_64";
            case "arm64" -> "aarch64";
            default -> architecture;
        };
    }

    private static Path cacheDirectory() {
        String configured = System.getProperty("tribunal.cache");
        if (configured != null) {
            return Path.of(configured);
        }
        String base = System.getenv(platform().startsWith("windows") ? "LOCALAPPDATA" : "XDG_CACHE_HOME");
        if (base != null && !base.isEmpty()) {
            return Path.of(base, "tribunal");
        }
        return Path.of(System.getProperty("user.home"), platform().startsWith("macos") ? "Library/Caches" : ".cache", "tribunal");
    }

    /**
     * Copies the bundled program into the cache unless it is already there. The copy outlives the JVM, because the report of a failed
     * test contains a command that runs it.
     */
    static synchronized Path extract(String platform, Path cache) {
        String name = platform.startsWith("windows") ? "tribunal.exe" : "tribunal";
        String directory = "program/" + platform + "/";
        try (InputStream digest = Program.class.getResourceAsStream(directory + "digest")) {
            if (digest == null) {
                throw new TribunalException("startup-failed", "This jar contains no Tribunal program for " + platform
                        + ". Install the jar for this platform, or build the program from source and set " + VARIABLE + " to its path.");
            }
            // The build stores the hash and the size, so that a JVM that finds the program in the cache does not have to read it.
            String[] fields = new String(digest.readAllBytes(), StandardCharsets.US_ASCII).strip().split(" +");
            String hash = fields[0];
            long size = Long.parseLong(fields[1]);
            Path program = cache.toAbsolutePath().resolve(hash.substring(0, 16)).resolve(name);
            if (!isComplete(program, size)) {
                copy(directory + name, hash, size, program);
            }
            return program;
        } catch (IOException | NoSuchAlgorithmException e) {
            throw new TribunalException("startup-failed", "Cannot extract the Tribunal program to " + cache + ": " + e
                    + ". Set the system property tribunal.cache to a writable directory in which programs may run.", e);
        }
    }

    private static boolean isComplete(Path program, long size) throws IOException {
        return Files.isExecutable(program) && Files.size(program) == size;
    }

    /** Writes a temporary file and renames it, so that a parallel JVM never runs a partial copy. */
    private static void copy(String resource, String hash, long size, Path program) throws IOException, NoSuchAlgorithmException {
        Path partial = Files.createDirectories(program.getParent()).resolve(UUID.randomUUID() + ".partial");
        MessageDigest digest = MessageDigest.getInstance("SHA-256");
        try (InputStream bytes = Program.class.getResourceAsStream(resource)) {
            if (bytes != null) {
                Files.copy(new DigestInputStream(bytes, digest), partial);
            }
            if (!HexFormat.of().formatHex(digest.digest()).equals(hash)) {
                throw new TribunalException("startup-failed", "The Tribunal program in the jar is damaged. Install the jar again.");
            }
            if (!partial.toFile().setExecutable(true, false)) {
                throw new IOException("cannot make " + partial + " executable");
            }
            Files.move(partial, program, StandardCopyOption.ATOMIC_MOVE);
        } catch (IOException e) {
            // Windows cannot replace the program if another JVM has extracted and started it in the meantime.
            if (!isComplete(program, size)) {
                throw e;
            }
        } finally {
            Files.deleteIfExists(partial);
        }
    }
}
