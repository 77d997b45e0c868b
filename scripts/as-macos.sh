#!/usr/bin/env bash
# Usage: scripts/as-macos.sh COMMAND...
# Runs a command on Linux under the conditions of a Mac that docs/internals/testing.md lists, and fails if it leaves a
# process of Node behind. Needs root, `ip` and zfs-fuse. Its mounts, network and processes end with it.
set -euo pipefail

if [ "$$" != 1 ]; then
  if [ "$#" = 0 ] || [ "$(id -u)" != 0 ] || ! command -v zfs-fuse >/dev/null || ! command -v ip >/dev/null; then
    echo "usage: $0 COMMAND..., as root on Linux, with the packages iproute2 and zfs-fuse" >&2
    exit 2
  fi
  place=$(mktemp -d /tmp/shoal-macos-XXXXXX)
  trap 'rm -rf "$place"' EXIT
  # Some tests give up root.
  chmod 755 "$place"
  unshare --mount --net --pid --mount-proc --fork --kill-child bash "$0" "$place" "$@"
  exit
fi
place=$1
shift

# Linux answers at all of 127.0.0.0/8, and macOS only at 127.0.0.1.
ip link set lo up
ip address del 127.0.0.1/8 dev lo
ip address add 127.0.0.1/32 dev lo

# Like APFS, this ZFS ignores case and Unicode normal form, but preserves both, and has links and permissions.
# The daemon's socket, lock and list of pools stay private.
for folder in /run /var/lib/zfs /etc/zfs; do mount -t tmpfs none "$folder"; done
mkdir /run/lock
# Without a cache of names, the kernel cannot find a file under the other spelling of a name that was removed.
zfs-fuse --no-daemon --no-kstat-mount --fuse-attr-timeout 0 --fuse-entry-timeout 0 &
timeout 30 bash -c 'until zpool list >/dev/null 2>&1; do sleep 0.1; done'
truncate --size 64G "$place/disk"
zpool create -m "$place/private" -O casesensitivity=insensitive -O normalization=formD -O atime=off macos "$place/disk" >/dev/null

# A Mac's temporary directory is below /var, a link to /private/var, and its name ends in a slash.
mkdir "$place/private/T"
ln -s private "$place/var"
export TMPDIR="$place/var/T/"
preload="$(cd "$(dirname "$0")/.." && pwd)/test/support/macos/preload.cjs"
export NODE_OPTIONS="--require \"$preload\" ${NODE_OPTIONS:-}"

"$@"

for _ in $(seq 50); do
  pgrep --full '(^|/)node ' >/dev/null || exit 0
  sleep 0.2
done
echo 'error: these processes outlived the command:' >&2
pgrep --list-full --full '(^|/)node ' >&2
exit 1
