#!/usr/bin/env bash
# Runs pgJDBC, asyncpg, ADBC and Apache Superset against a peer, as a reader. It needs Java, Maven, Python and Chromium.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
tools="$here/../../node_modules/.cache"
shoal() { node "$here/../../bin/shoal.js" "$@"; }

# Usage: install NAME PACKAGE...
install() {
  [ -d "$tools/$1" ] || python3 -m venv "$tools/$1"
  "$tools/$1/bin/pip" install --quiet --no-compile "${@:2}"
}

work=$(mktemp -d)
cd "$work"
trap 'kill ${superset:-} 2>/dev/null || true; shoal down --dir "$work"; rm -rf "$work"' EXIT

install postgres-clients asyncpg==0.32.0 adbc-driver-postgresql==1.13.0 pyarrow==27.0.0
# Superset imports rich and cachetools without declaring them, and fails with a newer Flask-Caching.
install superset apache-superset==6.1.0 psycopg2-binary==2.9.13 rich cachetools flask-caching==2.3.1
jar="$tools/postgresql-42.7.7.jar"
[ -f "$jar" ] || mvn --quiet dependency:copy -Dartifact=org.postgresql:postgresql:42.7.7 -DoutputDirectory="$tools"

shoal up --dir "$work" --peers 1 --workers 1 --no-http --postgres >/dev/null
shoal sql "create table hidden (n int); create table sales as select i::int as id, ['north', 'south'][i % 2 + 1] as shop,
  (i / 4)::decimal(9, 2) as price, timestamptz '2026-01-01 00:00:00.000001+00' + to_days(i) as sold, [i, null] as pair from range(90) r(i)"
url=$(shoal reader add analyst --tables sales)

"$tools/postgres-clients/bin/python" "$here/drivers.py" "$url"
java -XX:TieredStopAtLevel=1 -cp "$jar" "$here/Jdbc.java" "$url"

export PATH="$tools/superset/bin:$PATH" SUPERSET_HOME="$work/superset" SUPERSET_SECRET_KEY ADMIN_PASSWORD
SUPERSET_SECRET_KEY=$(openssl rand -hex 32)
ADMIN_PASSWORD=$(openssl rand -hex 16)
port=$(python -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
{
  superset db upgrade &&
    superset fab create-admin --username admin --firstname Test --lastname Admin --email admin@example.org --password "$ADMIN_PASSWORD" &&
    superset init
} >superset.log 2>&1 || { tail -20 superset.log && exit 1; }
superset run --host 127.0.0.1 --port "$port" >superset.log 2>&1 &
superset=$!
node "$here/superset.ts" "http://127.0.0.1:$port" "$url" || { tail -20 superset.log && exit 1; }
