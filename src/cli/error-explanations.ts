import type { ErrorCode } from '../base/errors.ts'

export interface ErrorExplanation {
  /** What the error means, and its usual causes. */
  meaning: string
  advice: string
  /** Whether the same request can succeed if it is sent again. */
  retry: string
}

function explain(
  meaning: string,
  advice: string,
  retry = 'No, not until the cause is fixed.',
): ErrorExplanation {
  return { meaning, advice, retry }
}

const LATER = 'Yes, after a pause.'
const AUTOMATIC = 'Shoal retries automatically.'

/** The texts of `shoal help CODE` and of the manual's page of error codes. */
export const ERROR_EXPLANATIONS: Readonly<Record<ErrorCode, ErrorExplanation>> = {
  NOT_ADMITTED: explain(
    'A peer refused the connection. The mesh key is wrong, missing or has been rotated, or the sender is not a member.',
    'Pass the current `mesh.key` of the mesh with --key or SHOAL_KEY, or join again with a code from `shoal invite`.',
  ),
  INVITATION_REFUSED: explain(
    'The code given to `shoal join` is unknown, used or expired. This error also occurs after too many failed attempts, or if the mesh is unavailable.',
    'Get a new code from `shoal invite`. A code works once, within an hour.',
    'Only if `details.reason` is `limited` or `unavailable`.',
  ),
  MESH_MISMATCH: explain(
    'The other peer belongs to another mesh, or to another generation of this mesh after `shoal recover --unsafe`.',
    'Check the addresses and the data directory. After a recovery, move the old peers over with `shoal recover --rejoin`.',
  ),
  PEER_AMNESIA: explain(
    'A known peer came back with its identity but another data directory, so it has lost its votes and its log.',
    'Remove `identity.key` from the data directory, and join as a new peer.',
  ),
  IDENTITY_TAKEN: explain(
    "Another running process has this peer's identity, because a data directory or a machine image was copied.",
    'Start with an empty data directory, or stop the other process.',
  ),
  UNREACHABLE: explain(
    "None of the peer's addresses answers. The peer is not running or is stopping, the address is wrong, or a firewall blocks it.",
    'Check the address and `shoal status`. `shoal up` restarts local peers.',
    LATER,
  ),
  CONNECTION_LOST: explain(
    'The connection closed during a request, or the client had to leave a peer that is stopping or has a full disk.',
    'Repeat a read. Before you repeat a write, check whether it took effect.',
    'Yes, but a streamed write may already have taken effect.',
  ),
  BAD_MESSAGE: explain(
    'A message or HTTP request is malformed, or fails its checksum.',
    'Correct the HTTP request as the message says. Between peers, this is a bug or a version mismatch: see `shoal logs`.',
  ),
  UNKNOWN_MESSAGE: explain(
    'The other side runs an older release, which does not support this request.',
    'Upgrade the older peer. `shoal report` shows the versions.',
  ),
  TOO_LARGE: explain(
    'A request, value or result exceeds a size limit, which the message names.',
    'Send less at a time. Put large data into a file or a broadcast.',
  ),
  BUSY: explain(
    'A queue is full, or a limit on clients, open writes or jobs is reached. The message names it.',
    'Reduce the concurrency, or connect to another peer.',
    LATER,
  ),
  TIMEOUT: explain(
    'A request or transfer made no progress, or a deadline passed. Usually a peer is overloaded or a link is broken.',
    'Check `shoal status`. Before you repeat a write, check whether it took effect.',
    'Yes, for reads.',
  ),
  CANCELLED: explain(
    'The caller cancelled the operation, or its peer is stopping.',
    'If you did not cancel it, connect to another peer.',
    'Only if a stopping peer cancelled it.',
  ),
  NO_QUORUM: explain(
    'No leader with a majority of the voters answered in time. Too many voters are down or unreachable.',
    'Restart the missing voters, which `shoal status` names. Until then, --stale allows reads. If they are permanently lost, use `shoal recover`.',
    'Yes, once a leader is elected.',
  ),
  NOT_LEADER: explain(
    'The request went to a peer that is not the leader, usually during an election.',
    'Nothing. Clients send it to the leader, which `details.leader` names.',
    AUTOMATIC,
  ),
  STALE_LEADER: explain(
    'The sender is the leader of an older term, and a newer leader has been elected.',
    'Nothing. The old leader steps down.',
    'No.',
  ),
  STALE_EPOCH: explain(
    "The request uses an outdated epoch of a placement slot, because the slot's owners have changed.",
    'Nothing. The repair planner continues with the current epoch.',
    AUTOMATIC,
  ),
  UNKNOWN_OUTCOME: explain(
    'The leader, or the connection to PostgreSQL, was lost during a write, and nothing confirmed the outcome in time. The write may or may not have taken effect.',
    "Check the result first: the file's size after an append, or the table's version after a write.",
    'Yes, if the write has not taken effect.',
  ),
  DATA_DIR_LOCKED: explain(
    'Another process is using the data directory. Usually the peer is already running.',
    'Stop that process, or choose another directory with --data.',
  ),
  DATA_DIR_INVALID: explain(
    'The data directory is unusable or damaged, or does not belong to a peer. The message says why.',
    'Check the path and its permissions. Otherwise restore a backup, or join as a new peer with an empty directory.',
  ),
  DATA_DIR_LOST: explain(
    'The data directory was removed or replaced while its peer was running. The peer stops.',
    'Put the directory back, or start a new peer.',
  ),
  PORT_TAKEN: explain(
    'Another process is using the port, or this machine does not have the address.',
    'Stop that process, or choose another address with --listen or --http.',
  ),
  LOG_CORRUPT: explain(
    "The only voter's log has damage that a crash cannot explain, or a majority that was restored from backups contradicts this peer's log.",
    'Restore a backup, or continue from the readable part with `shoal recover --unsafe`.',
  ),
  DRAIN_REFUSED: explain(
    'A peer cannot be removed safely. Too few peers would remain for its replicas, or `shoal forget` found it alive or holding the only replica of a partition.',
    'Start more peers, or accept fewer replicas with `shoal drain --degraded`. Drain a live peer instead of forgetting it.',
  ),
  ROTATION_FAILED: explain(
    'A peer did not take part in `shoal key rotate`, or another rotation started.',
    'Run the command again. Use --without for a peer that stays down.',
    'Yes, once the peer is back.',
  ),
  NOT_A_MESH: explain(
    'No `.shoal` directory was found here or in a parent directory, and this user has not joined a mesh.',
    'Run `shoal up` or `shoal join`, or pass --peer and --key.',
  ),
  CONFIG_INVALID: explain(
    'An option, argument or environment variable is unknown or has an invalid value.',
    'Correct it. The message says what is allowed.',
  ),
  NODE_TOO_OLD: explain('This version of Node.js is too old for Shoal.', 'Install Node.js 26.13 or newer.'),
  PLATFORM_UNSUPPORTED: explain(
    'Shoal needs Node as its runtime, cannot be bundled, and needs a flag under Jest. Peers run on Linux and macOS only.',
    'Follow the message. On Windows, run peers in WSL, or join a mesh with `shoal join CODE --client`.',
  ),
  TOO_OLD: explain(
    'A peer or a client is too old for its mesh, or some peers are too old for the request, as during a rolling upgrade.',
    'Install the version that the message names. `shoal report` shows the versions of the peers.',
  ),
  NOT_FOUND: explain(
    'The path or the requested version does not exist, a pattern matches nothing, or the file was replaced while it was read.',
    'Check the path with `shoal fs ls`. Use --parents to create missing directories, and `shoal fs undelete` to restore a deleted file.',
  ),
  ALREADY_EXISTS: explain(
    'The target path exists, or two files of a save have the same name.',
    'Choose another path, or replace it with --overwrite. In a program, pass `overwrite` or `mode`.',
  ),
  NOT_A_DIRECTORY: explain(
    'A directory is needed, but the path or one of its parents is a file.',
    'Check the path with `shoal fs stat`.',
  ),
  IS_A_DIRECTORY: explain(
    'A file is needed, but the path is a directory.',
    'Name a file in it, or use a pattern.',
  ),
  DIRECTORY_NOT_EMPTY: explain(
    'The directory to be deleted or replaced is not empty.',
    'Delete it with `shoal fs rm -r`. In a program, pass `recursive`.',
  ),
  INVALID_PATH: explain(
    'The path is not valid in the mesh, or not for this operation. The message says why.',
    'Use an absolute path of up to 4,096 bytes, with names of up to 255 bytes.',
  ),
  LEASE_LOST: explain(
    'The lease of a write expired, or the write was aborted or taken over by another.',
    'Write the file again.',
    'Yes.',
  ),
  WRITE_CONFLICT: explain(
    'Another client is appending to the file, or has changed the table since this write read it.',
    'For a file, wait until the append ends or its lease expires (`details.expiresAtMs`). For a table, run the query and the write again.',
    'Yes, after the other write.',
  ),
  QUOTA_EXCEEDED: explain(
    "The write would exceed a directory's name quota or space quota. The space quota counts all replicas.",
    'Delete files, or raise the limit with `shoal fs quota`.',
  ),
  READ_ONLY: explain(
    'The path is inside a snapshot, which cannot be changed.',
    'Write to another path. `shoal fs cp` copies files out of a snapshot.',
  ),
  ACCESS_DENIED: explain(
    'The scope of an HTTP token does not allow this path or SQL statement.',
    'Use the full token, which `shoal token` prints.',
  ),
  HAS_SNAPSHOTS: explain(
    'The operation is not possible because the directory, an ancestor or a descendant has snapshots.',
    'Delete them first with `shoal fs snapshot delete`.',
  ),
  DISK_FULL: explain(
    "Only the reserved space is left on a peer's disk.",
    'Free space or add peers. `shoal fs df` shows the disks, and `shoal fs expunge` empties the trash.',
    'Yes, on another peer.',
  ),
  DISK_FAILED: explain(
    'A disk operation failed. If it was a write to the replicated log, the peer stops.',
    "Check the disk, and the peer's log.",
    'Yes, on another peer.',
  ),
  UNDER_REPLICATED: explain(
    'Too few peers acknowledged a write, because others are down or have full disks. Nothing became visible.',
    'Check `shoal status` and `shoal fs df`, then write again.',
    'Yes, once enough peers are up.',
  ),
  BLOCK_UNAVAILABLE: explain(
    'No replica of a block could be read. Usually all peers that hold one are down.',
    'Restart one of the peers that the message names. `shoal fs fsck` lists the affected files.',
    'Yes, once one of them is back.',
  ),
  CORRUPT_REPLICA: explain(
    'A replica fails its checksum. Reads use the other replicas, and this one is repaired.',
    "Nothing. If it happens repeatedly, check that peer's disk.",
    AUTOMATIC,
  ),
  TOO_MANY_DELETIONS: explain(
    '`shoal fs sync` would delete more files than --max-delete allows, so it deleted none.',
    'Check that the source is complete. If it is, run the command with a higher limit.',
  ),
  LOCAL_FILE: explain(
    'A file on this machine cannot be read or written. The message says why.',
    'Check the path, its permissions and the free space.',
  ),
  REMOTE_FILE: explain(
    'S3 or a web server refused a request, or kept failing. The message says why.',
    'Check the URL, the credentials and the endpoint, and that the peers can reach it.',
    'Only after an outage of the server. Shoal has already retried transient failures.',
  ),
  BAD_CONTENT: explain(
    'A file is damaged, uses an unsupported compression, or is not in the expected format or encoding.',
    "Inspect its raw bytes with `shoal fs cat`, and check the reader's options.",
  ),
  CLOSURE_REFUSED: explain(
    'A function that is sent to the peers captures something that cannot be serialized, such as a connection, or is too large.',
    'The message names the variable, file and line. Create such objects inside the function, and broadcast large data.',
  ),
  VALUE_REFUSED: explain(
    'A value cannot be serialized or saved. The message names its path in the row.',
    'Convert it to plain data first.',
  ),
  PACKAGE_MISSING: explain(
    "An npm package was not sent or does not fit a peer's platform, and the peer has no compatible copy.",
    'Name it in `runtimeEnv.packages`, or install it in the --packages directory of that peer.',
  ),
  RESOURCE_MISSING: explain(
    'No peer has the resources that a stage requests, or the last one that had them did not come back in time.',
    'Start a peer with --resources, or request less in `withResources()`.',
  ),
  PLAN_INVALID: explain(
    'An operator or action was called with invalid arguments, or on a dataset that does not support it.',
    'Correct the call as the message says.',
  ),
  EMPTY_RDD: explain(
    'An action that needs an element, such as `reduce`, `first` or `max`, was called on an empty RDD.',
    'Check `isEmpty()` first, or use `fold()`.',
  ),
  ZIP_LENGTHS: explain(
    'The partitions of a `zip`, or the RDDs of a `zipByIndex`, differ in length.',
    'If only the partitioning differs, use `zipByIndex`.',
  ),
  TASK_FAILED: explain(
    'Your code failed in every attempt of a task. It threw an error, possibly in a timer or an unawaited promise, or called `process.exit`.',
    'See the stack, peer and partition in the error. Its `cause` is a copy of what was thrown.',
  ),
  TASK_OOM: explain(
    "A task exhausted its worker's heap, and did so again when it ran alone with the heap of all workers of its peer. The peer keeps running.",
    'Check the elements in flight that the message names, use more and smaller partitions, or give the peers more --memory.',
  ),
  TASK_MEMORY: explain(
    'An operator or query needs more memory in one task than its budget allows, for example for one very large group.',
    'Use more partitions, or give the peers more --memory.',
  ),
  TASK_TIMEOUT: explain(
    'A task exceeded `taskTimeoutMs` on two peers. It has too much work, or it hangs.',
    'Check the elements in flight that the message names, or use smaller partitions or a longer timeout.',
  ),
  TASK_NONDETERMINISTIC: explain(
    'A lost map output was recomputed with different content, after results had been derived from the original. Usually a function uses random numbers or the time. A query of 0.8.0 may also end so when the last peer of that release stops. Or a persisted RDD or query, or the RDD that a query reads, had to be computed again, and would have given other rows.',
    'Make the functions deterministic, or call `checkpoint()` before the shuffle. For rows that were computed again, do what the message says.',
    'Yes.',
  ),
  TASK_POISON: explain(
    'A task crashed its worker and then a new one, for example in a native module, or several peers were lost under it.',
    'Check what your code does with the element or partition that the message names.',
  ),
  CHECKPOINT_LOST: explain(
    'A file of a checkpoint is gone, or a partition of a local checkpoint was lost with its peers. It has no lineage from which it could be recomputed.',
    'Restore the file, or build the RDD again. A local checkpoint survives the loss of a peer if you persist the RDD with two replicas first.',
  ),
  CACHE_FULL: explain(
    "A partition of a local checkpoint does not fit into a peer's cache.",
    'Unpersist other RDDs, raise --cache-disk, or use `checkpoint()`, which saves to files.',
  ),
  KEPT_DAMAGED: explain(
    'A cached partition on disk fails its checksum. It is recomputed.',
    "Nothing. If it happens repeatedly, check that peer's disk.",
    AUTOMATIC,
  ),
  FETCH_FAILED: explain(
    'A map output of a shuffle was lost, usually with its peer. It is recomputed.',
    'Nothing. If a job fails with this code, look for unstable peers or links in `shoal status`.',
    AUTOMATIC,
  ),
  BROADCAST_DESTROYED: explain(
    'A broadcast was used after `destroy()`.',
    'Create a new one, or destroy it only after its last job.',
  ),
  BROADCAST_LOST: explain(
    'Neither a peer nor the program that created a broadcast can supply its value.',
    'Check that the program is still connected, and create the broadcast again.',
  ),
  ACCUMULATOR_READ: explain(
    "A task read an accumulator's value. Tasks can only add to it.",
    'Read the value in the program that called the action.',
  ),
  JOB_UNKNOWN: explain(
    'No such job, query or run is known. The id is wrong or has left the history, or the operation needs a job that is still running.',
    'Look up the id with `shoal jobs`.',
  ),
  JOB_CANCELLED: explain(
    'The job was cancelled, or its program stopped responding. The message gives the reason.',
    'Run it again if you need its result. A job that must outlive its program can be detached.',
    'Yes, as a new job.',
  ),
  RESULT_GONE: explain(
    "A detached job's result was already fetched, or has expired.",
    'Run the job again. `shoal job result --keep` fetches a result without deleting it.',
    'No.',
  ),
  RESUME_REFUSED: explain(
    'The job is not a failed detached save, its finished parts are gone, or an input has changed.',
    'Run the job again from the start.',
    'No.',
  ),
  RUN_FENCED: explain(
    'This attempt of a submitted program is over, and another may have begun. Its writes and jobs are refused.',
    'Let the process exit.',
    'No.',
  ),
  CHECKPOINT_HELD: explain(
    'Another loop holds the checkpoint, or this program was cut off and has lost it.',
    'Stop the holder that `shoal streams` shows, replace its run with `shoal submit --replace`, or choose another name.',
  ),
  CHECKPOINT_INVALID: explain(
    'The checkpoint is damaged, or does not fit its source or the tables that it writes.',
    'Follow the remedy in the message, or restore the checkpoint and its tables from one backup.',
  ),
  SOURCE_CHANGED: explain(
    'A source has changed so that `newFiles`, `tableChanges` or `newRanges` cannot process it exactly once.',
    'Follow the remedy in the message.',
  ),
  ALREADY_COMMITTED: explain('Another job has already committed this output path.', 'Choose another path.'),
  SYNTAX_ERROR: explain(
    'A job file, REPL input or notebook cell is not valid TypeScript.',
    'Correct the line that the message names.',
  ),
  COMMAND_FAILED: explain(
    "A notebook's `!command` failed, or `shoal notebook` did not find JupyterLab.",
    "Read the command's output, or install what the message names.",
  ),
  SQL_INVALID: explain(
    'A query has a syntax, name or type error, or its columns differ from the declared ones.',
    'Correct the query. `details.position`, if present, is the offset of the error in its text.',
  ),
  SQL_REFUSED: explain(
    'A statement is not supported or not allowed in this context, or names a path or URL that it may not use.',
    'Rewrite the statement as the message says.',
  ),
  SQL_FAILED: explain(
    'A query failed on its data: an invalid cast, an overflow, or a value that JavaScript cannot represent.',
    'Filter out the value, cast it to a wider type, or use `TRY_CAST`.',
  ),
  POSTGRES_FAILED: explain(
    'PostgreSQL refused a statement or could not be reached, or a value would have changed on its way. Nothing was written.',
    "Read the message, which has the server's own. `details.sqlState` is the server's error code.",
    'Yes, if `details.transient` is true, as after a lost connection.',
  ),
  INTERNAL: explain(
    'An unexpected error occurred, which is usually a bug in Shoal.',
    'Report it, with the stack trace that --debug prints and the output of `shoal logs`.',
    'Usually not.',
  ),
}
