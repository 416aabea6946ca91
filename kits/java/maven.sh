# Shared by the scripts in this directory. Sets `kit` and `root`, and creates the temporary directory `work`.
kit=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$kit/../.." && pwd)
version=$(sed -n 's/^version = "\(.*\)"/\1/p' "$root/Cargo.toml" | head -1)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Runs Maven with a repository under target/. Each run lasts only seconds, so the optimizing compiler would only waste CPU time.
maven() {
  MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}" \
    mvn --batch-mode --quiet "-Dmaven.repo.local=$root/target/kits/maven" "$@"
}

# Installs the jar in the given directory with the command from the book.
install_package() {
  local jars=("$1/tribunal-kafka-$version"-*.jar)
  [ ${#jars[@]} -eq 1 ] && [ -f "${jars[0]}" ] || { echo "expected one tribunal-kafka-$version-*.jar in $1" >&2 && exit 2; }
  (cd "$work" && maven install:install-file "-Dfile=${jars[0]}" "-DpomFile=$1/tribunal-kafka-$version.pom")
}
