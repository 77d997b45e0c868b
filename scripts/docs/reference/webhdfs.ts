import type { Route } from '../../../src/web/route.ts'
import { OPERATIONS } from '../../../src/web/webhdfs/operations.ts'
import { blocks, code, table } from './markdown.ts'

type OperationName = { [Method in Route['method']]: keyof (typeof OPERATIONS)[Method] }[Route['method']]

/** A missing or extra operation fails the compiler, and a test checks that all parameters are named. */
const DESCRIPTIONS: Record<OperationName, [parameters: string, description: string]> = {
  OPEN: [
    'offset length stale noredirect data',
    'Reads a file, and accepts a `Range` header. With `stale=true` it needs no leader, and may miss recent changes.',
  ],
  GETFILESTATUS: [
    '',
    'Returns the metadata of a path. Owner and group default to `shoal`, the mode to 644 or 755.',
  ],
  GETFILELINKSTATUS: ['', 'The same as `GETFILESTATUS`.'],
  LISTSTATUS: ['', 'Lists a directory.'],
  LISTSTATUS_BATCH: [
    'startafter',
    'Lists up to 1,000 entries. `remainingEntries` is 1 if there are more, otherwise 0.',
  ],
  GETCONTENTSUMMARY: ['', 'Returns the counts, sizes and quotas of a directory tree.'],
  GETQUOTAUSAGE: ['', 'Returns the quotas and their usage.'],
  GETFILECHECKSUM: [
    'stale noredirect data',
    "Reads the whole file, and returns HDFS's default checksum for the same bytes and block size.",
  ],
  GETHOMEDIRECTORY: ['user.name', 'Returns `/user/NAME`.'],
  GETTRASHROOT: [
    'user.name',
    'Returns `/user/NAME/.Trash`, an ordinary directory that is never emptied automatically.',
  ],
  GETSTATUS: ['', 'Returns the capacity, used and free space of the mesh.'],
  GETSERVERDEFAULTS: ['', 'Returns the default block size and replication factor.'],
  GETDELEGATIONTOKEN: ['', 'Returns `null`. Use `shoal token --hadoop` instead.'],
  CHECKACCESS: [
    'fsaction',
    'Checks that the path exists and, for write access, that the token is the full one.',
  ],
  GETFILEBLOCKLOCATIONS: ['offset length', 'Reports each partition as a block, with its live replicas.'],
  GET_BLOCK_LOCATIONS: ['offset length', 'The same, in the format of older Hadoop clients.'],
  CREATE: [
    'overwrite createflag createparent permission replication blocksize user.name noredirect data',
    'Writes a file, which becomes visible atomically. `replication` is 1 to 16, and `blocksize` 1 MiB to 1 GiB.',
  ],
  MKDIRS: ['permission user.name', 'Creates a directory and its missing parents.'],
  RENAME: [
    'destination renameoptions',
    'Moves a path. `renameoptions=OVERWRITE` atomically replaces a file or an empty directory, which goes to the trash.',
  ],
  SETREPLICATION: ['replication', 'Sets the replication factor of a file.'],
  SETPERMISSION: ['permission', 'Sets the mode, which is stored but not enforced.'],
  SETOWNER: ['owner group', 'Sets the owner, the group, or both.'],
  SETTIMES: ['modificationtime', 'Sets the modification time. Access times are not stored.'],
  SETQUOTA: ['namespacequota storagespacequota', 'Sets the quotas of a directory; -1 clears one.'],
  ALLOWSNAPSHOT: ['', 'Has no effect, because every directory can have snapshots.'],
  CREATESNAPSHOT: ['snapshotname', 'Creates a snapshot of a directory.'],
  RENAMESNAPSHOT: ['oldsnapshotname snapshotname', 'Renames a snapshot.'],
  APPEND: [
    'noredirect data',
    'Appends the body, which is durable when the response arrives. A file has one writer at a time.',
  ],
  CONCAT: [
    'sources',
    "Atomically moves the data of up to 1,000 comma-separated files to the end of the target. They must be distinct, non-empty, and in the target's directory.",
  ],
  TRUNCATE: [
    'newlength skiptrash',
    'Shortens a file, and is complete when it returns. The file gets a new `fileId`, and the old version goes to the trash unless `skiptrash=true`.',
  ],
  DELETE: [
    'recursive skiptrash',
    'Moves a path to the trash of the mesh, even with `hadoop fs -rm -skipTrash`. `skiptrash=true` deletes it permanently.',
  ],
  DELETESNAPSHOT: ['snapshotname', 'Deletes a snapshot.'],
}

export const WEBHDFS_INTRO = blocks(
  "This is Hadoop's REST API. Operation and parameter names are case-insensitive. Unknown parameters are ignored, and so are numbers whose value is `null`. Errors have the `RemoteException` format of HDFS.",
  'Transfers are redirected once, to the address that the client used. `noredirect=true` returns that address as JSON, and `data=true` skips the step. New files and directories, including missing parents, get `user.name` as their owner and the group of their directory.',
  'Symlinks, ACLs, extended attributes, storage policies, erasure coding, snapshot listings and snapshot diffs fail with `UnsupportedOperationException`.',
)

export function operationsTable(method: Route['method']): string {
  const rows = Object.entries(DESCRIPTIONS)
    .filter(([name]) => name in OPERATIONS[method])
    .map(([name, [parameters, description]]) => [
      code(name),
      (parameters.match(/\S+/g) ?? []).map(code).join(', '),
      description,
    ])
  return table(['Operation', 'Parameters', 'Description'], rows)
}
