#!/bin/bash
# Builds and tests the Java library for the suite. tests/clients/README.md defines the verbs.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
root="$(realpath "$here/../../..")"
library="$root/client/java"
cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/java}"
version="$(<"$root/VERSION")"
# client/java/package.sh uses the same folder, and so compiles nothing again.
build="$cache/build-$(cksum <<<"$library" | cut -d' ' -f1)"
jar="$build/rasputin-client-$version.jar"
jars="$build/jars"
long="${RASPUTIN_CLIENT_LONG:-false}"
runtimes=(newest)
if $long; then runtimes+=(oldest); fi

quick=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xshare:auto)
export MAVEN_OPTS="${quick[*]} -Dmaven.repo.local=$cache/repository ${MAVEN_OPTS:-}"
mkdir -p "$build"

maven() { mvn -q -B "$@" >&2; }

# gRPC's classes carry annotations whose own classes are optional, hence -classfile.
compile() {
  javac "${quick[@]/#/-J}" -proc:none -encoding UTF-8 -Xlint:all,-classfile -Werror "$@"
}

# Prints a property of the library's pom, outside of its profiles.
property() { sed -n "s|.*<$1>\([0-9.]*\)<.*|\1|p" "$library/pom.xml"; }

# once NAME PATH... runs the function NAME, unless it has run for the same content of the paths.
once() {
  local sum
  sum="$(find "${@:2}" "$here/run.sh" -type f -print0 | sort -z | xargs -0 sha256sum | sha256sum)"
  (
    flock 9
    [[ ! -f "$build/$1.done" || "$(<"$build/$1.done")" != "$sum" ]] || exit 0
    rm -f "$build/$1.done"
    "$1"
    echo "$sum" >"$build/$1.done"
  ) 9>"$cache/lock"
}

# Copies the jars that the given files of jars/ name into folders of the same names.
fetch() {
  maven -f "$here/jars" -pl "$(printf ':%s,' "$@" | sed 's/,$//')" validate -Djars="$jars" \
    -Dgrpc.oldest="$(property grpc.oldest)" -Dprotobuf.oldest="$(property protobuf.oldest)" \
    -Dgrpc.newest="$(property grpc.version)" -Dprotobuf.newest="$(property protobuf.version)"
}

fetch_runtimes() { fetch oldest newest gson junit checkstyle; }

# Maven would not notice a new protoc, or new rules for copying the protos.
build_library() {
  rm -rf "$build"/{protos,generated-sources,classes}
  maven -f "$library" package -Dmaven.test.skip -Dbuild.folder="$build"
}

build_driver() {
  rm -rf "$build/driver"
  compile -d "$build/driver" -cp "$jar:$jars/gson/*:$jars/oldest/*" "$here"/{driver,crowd}/*.java
}

build_bench() {
  fetch etcd
  rm -rf "$build/bench"
  compile -d "$build/bench" -cp "$jar:$jars/etcd/*" "$here"/bench/*.java
}

prepare() {
  once fetch_runtimes "$here/jars" "$library/pom.xml"
  once build_library "$library"/{pom.xml,protos.xml,src/main} "$root/api"/{rasputin,google}
  once build_driver "$here"/{driver,crowd} "$build/build_library.done"
}

lint() {
  compile -Xdoclint:all,-missing -d "$build/linted" -cp "$build/classes:$jars/oldest/*" \
    "$library"/src/main/java/rasputin/client/*.java
  java "${quick[@]}" -cp "$jars/checkstyle/*" com.puppycrawl.tools.checkstyle.Main \
    -c "$library/checkstyle.xml" "$library/src" "$here"/{driver,bench,crowd}
}

unit() {
  rm -rf "$build/unit"
  compile -d "$build/unit" -cp "$jar:$jars/gson/*:$jars/oldest/*:$jars/junit/*" \
    "$library"/src/test/java/rasputin/client/*.java
  cd "$library"
  for runtime in "${runtimes[@]}"; do
    java "${quick[@]}" -Xmx128m -cp "$build/unit:$jar:$jars/gson/*:$jars/$runtime/*:$jars/junit/*" \
      org.junit.platform.console.ConsoleLauncher execute --scan-classpath "$build/unit" \
      --fail-if-no-tests --disable-banner --disable-ansi-colors --details=summary
  done
}

# install PROJECT [PACKAGES] makes a project that depends on the library, and collects its jars.
install() {
  cp "$here/project.xml" "$1/pom.xml"
  maven -f "$1" validate -Drasputin.version="$version" ${2:+"-Dpackages=$(realpath "$2")"}
}

case "$1 ${2:-}" in
  "prepare ")
    prepare
    # This driver calls the blocking interface, and through it the one with futures.
    echo "driver java-oldest"
    if $long; then
      echo "driver java-newest"
    else
      echo "long the driver java-newest, and the unit tests of Java's oldest runtime"
    fi
    ;;
  "driver java-oldest" | "driver java-newest")
    [[ "$2" == java-oldest ]] && interface=blocking || interface=async
    # By default the JVM keeps the addresses of a name for 30 s.
    exec java "${quick[@]}" -Dsun.net.inetaddr.ttl=1 \
      -cp "$build/driver:$jar:$jars/gson/*:$jars/${2#java-}/*" driver.Driver "$interface"
    ;;
  "lint " | "unit ")
    prepare
    "$1"
    ;;
  "install file" | "install git")
    exec 9>"$cache/lock"
    flock 9
    # An earlier install has left a copy with the same version.
    rm -rf "$cache/repository/rasputin"
    if [[ "$2" == git ]]; then
      git -c advice.detachedHead=false clone -q --branch "v$version" \
        "https://$(<"$root/ADDRESS")" "$3/rasputin"
      maven -f "$3/rasputin/client/java" install -Dmaven.test.skip
    fi
    install "${@:3}"
    ;;
  "install line")
    exec 9>"$cache/lock"
    flock 9
    rm -rf "$cache/repository/rasputin"
    (cd "$3" && bash -ec "$4") >&2
    install "$3"
    ;;
  try\ *) exec java "${quick[@]}" -cp "$jar:$jars/oldest/*" "$2" ;;
  sample\ *) exec java "${quick[@]}" -cp "$2/jars/*" "$3" ;;
  "crowd prepare") prepare ;;
  crowd\ *) exec java -cp "$build/driver:$jar:$jars/newest/*" crowd.Crowd "${@:2}" ;;
  "bench prepare")
    prepare
    once build_bench "$here/bench" "$here/jars" "$build/build_library.done"
    ;;
  "bench rasputin" | "bench etcd")
    [[ "$2" == etcd ]] && runtime=etcd || runtime=newest
    exec java -XX:+UseParallelGC -Dslf4j.internal.verbosity=ERROR \
      -cp "$build/bench:$jar:$jars/$runtime/*" bench.Bench "${@:2}"
    ;;
  *)
    echo "run.sh: unknown verb '$*'; see tests/clients/README.md" >&2
    exit 2
    ;;
esac
