#!/usr/bin/env bash
# Usage: run.sh [CLIENT...]
# Runs the named clients, or all, against a peer, as a reader. All together need Java, Maven, Python, PostgreSQL and Chromium.
set -euo pipefail
clients=(drivers jdbc django prisma drizzle kysely postgres_fdw superset)
here=$(cd "$(dirname "$0")" && pwd)
tools="$here/../../node_modules/.cache"
shoal() { node "$here/../../bin/shoal.js" "$@"; }

# Usage: install_python NAME PACKAGE...
install_python() {
  [ -d "$tools/$1" ] || python3 -m venv "$tools/$1"
  "$tools/$1/bin/pip" install --quiet --no-compile "${@:2}"
}

# The programs run from copies, next to a link to their packages.
install_node() {
  [ ! -e node_modules ] || return 0
  npm install --prefix "$tools/node-clients" --loglevel error --save-exact --ignore-scripts --no-audit --no-fund \
    pg@8.23.1 {prisma,@prisma/client,@prisma/adapter-pg}@7.10.1 drizzle-orm@0.45.4 kysely@0.29.10 >/dev/null
  ln -s "$tools/node-clients/node_modules" .
  cp "$here"/compared/*.{mjs,prisma} .
}

# Usage: in_both_dialects COMMAND...
in_both_dialects() {
  for url in "$analyst" "${analyst}_pg"; do
    "$@" "$url" | sed "s/\$/, in ${url##*/}/"
  done
}

# Usage: compare NAME COMMAND...
compare() { node "$here/compare.ts" "$1" "$librarian" "${@:2}"; }

run_drivers() {
  install_python python-clients asyncpg==0.32.0 adbc-driver-postgresql==1.13.0 pyarrow==27.0.0
  in_both_dialects "$tools/python-clients/bin/python" "$here/drivers.py"
}

run_jdbc() {
  local jar="$tools/postgresql-42.7.15.jar"
  [ -f "$jar" ] || mvn --quiet dependency:copy -Dartifact=org.postgresql:postgresql:42.7.15 -DoutputDirectory="$tools"
  in_both_dialects java -XX:TieredStopAtLevel=1 -cp "$jar" "$here/Jdbc.java"
}

run_django() {
  install_python python-clients django==6.1.4 'psycopg[binary]==3.3.11'
  compare Django "$tools/python-clients/bin/python" "$here/compared/django_orm.py"
}

run_prisma() {
  install_node
  # Without these, Prisma reports its use, and downloads the schema engine, which generating a client does not need.
  CHECKPOINT_DISABLE=1 PRISMA_SCHEMA_ENGINE_BINARY=$(type -P false) node_modules/.bin/prisma generate --no-hints >/dev/null
  compare Prisma node prisma.mjs
}

run_drizzle() {
  install_node
  compare Drizzle node drizzle.mjs
}

run_kysely() {
  install_node
  compare Kysely node kysely.mjs
}

run_postgres_fdw() {
  install_node
  compare postgres_fdw node postgres-fdw.mjs
}

run_superset() {
  # Superset requires versions of pandas and NumPy that have no builds after Python 3.12.
  # It imports rich and cachetools without declaring them, and fails with a newer Flask-Caching.
  [ -d "$tools/superset" ] || "${SUPERSET_PYTHON:-python3.12}" -m venv "$tools/superset"
  install_python superset apache-superset==6.1.0 psycopg2-binary==2.9.13 rich cachetools flask-caching==2.3.1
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
  node "$here/superset.ts" "http://127.0.0.1:$port" "${analyst}_pg" || { tail -20 superset.log && exit 1; }
}

[ $# -gt 0 ] || set -- "${clients[@]}"
for client; do
  declare -F "run_$client" >/dev/null || { echo "There is no client $client. Choose from: ${clients[*]}" >&2 && exit 2; }
done

work=$(mktemp -d)
cd "$work"
trap 'kill ${superset:-} 2>/dev/null || true; shoal down --dir "$work"; rm -rf "$work"' EXIT

shoal up --dir "$work" --peers 1 --workers 1 --no-http --postgres >/dev/null
shoal sql "create table hidden (n int); create table sales as select i::int as id, ['north', 'south'][i % 2 + 1] as shop,
  (i / 4)::decimal(9, 2) as price, timestamptz '2026-01-01 00:00:00.000001+00' + to_days(i) as sold, [i, null] as pair from range(90) r(i)"
shoal sql -- "$(cat "$here/compared/library.sql")"
analyst=$(shoal reader add analyst --tables sales --dialect shoal)
librarian=$(shoal reader add librarian --tables people,authors,books,reviews)

for client; do "run_$client"; done
