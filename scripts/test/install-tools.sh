#!/usr/bin/env bash
# Installs the outside tools that the slow tests use: system packages with apt-get, if they are
# missing, and the others into node_modules/.cache. Run it again after `npm ci`, which removes those.
set -euo pipefail
cd "$(dirname "$0")/../.."
tools="$PWD/node_modules/.cache"

# Usage: install_python_tool NAME PACKAGE...
install_python_tool() {
  python3 -m venv "$tools/$1"
  "$tools/$1/bin/pip" install --quiet --no-compile "${@:2}"
}

# Usage: install_debian_tool NAME VARIABLE PACKAGE...
install_debian_tool() {
  if [ "$(id -u)" != 0 ]; then
    echo "error: $1 is missing, and only root can install it. Install it, or set $2." >&2
    exit 1
  fi
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends "${@:3}"
}

# The web UI is tested in a real browser.
if [ -z "${CHROME_PATH:-}" ] && ! command -v chromium chromium-browser google-chrome >/dev/null; then
  install_debian_tool Chromium CHROME_PATH chromium fonts-dejavu-core
fi
# The tests of PostgreSQL start servers and poolers of their own, on loopback.
if [ -z "${POSTGRES_BIN:-}" ] && ! compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null; then
  install_debian_tool PostgreSQL POSTGRES_BIN postgresql
fi
if [ -z "${KAFKA_JARS:-}" ] && ! command -v mvn >/dev/null; then
  install_debian_tool Maven KAFKA_JARS maven default-jre-headless
fi
if [ -z "${PGBOUNCER:-}" ] && [ ! -x /usr/sbin/pgbouncer ]; then
  install_debian_tool PgBouncer PGBOUNCER pgbouncer
fi
# The macOS simulation needs a file system that ignores case, and a network of its own.
if ! command -v zfs-fuse >/dev/null || ! command -v ip >/dev/null || ! command -v ps >/dev/null; then
  install_debian_tool 'zfs-fuse, ip or ps' PATH zfs-fuse iproute2 procps
fi
if [ -z "${MINIO_SERVER:-}" ] && ! command -v micromamba >/dev/null; then
  echo 'error: micromamba, which installs MinIO, is missing. Install it, or set MINIO_SERVER.' >&2
  exit 1
fi

# The S3 tests start this server on loopback.
if [ -z "${MINIO_SERVER:-}" ]; then
  micromamba create --quiet --yes --prefix "$tools/minio" --override-channels --channel conda-forge minio-server=2025.01.20.14.49.07
fi
# The test of examples/kafka starts a broker from these jars, on loopback.
if [ -z "${KAFKA_JARS:-}" ]; then
  MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1" mvn --batch-mode --quiet --file scripts/test/kafka-pom.xml \
    dependency:copy-dependencies -DoutputDirectory="$tools/kafka"
fi
# deltalake reads the tables that Shoal writes, and writes tables for it to read. pandas and requests run the example of SQL over HTTP.
# fsspec and hdfs are clients of WebHDFS.
install_python_tool deltalake deltalake==1.8.0 pyarrow==27.0.0 pandas==3.1.2 requests==2.34.2 fsspec==2027.1.0 hdfs==2.7.3
# Clients of the PostgreSQL listener.
install_python_tool postgres-clients 'psycopg[binary]==3.3.11' sqlalchemy==2.1.11
# Jupyter's own tools test the kernel and run the lecture.
install_python_tool jupyter nbconvert==7.18.0 jupyter_kernel_test==0.7.0
