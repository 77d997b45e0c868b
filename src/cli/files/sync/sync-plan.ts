import { posix } from 'node:path'

/** Everything below a directory, by relative path: the size of a file, or `directory`. */
export type Listing = Map<string, number | 'directory'>

/** The changes to the log of a Delta table or to a stream's checkpoint. They are made one at a time, after the data. */
export interface LogPlan {
  /** The table's relative path with a slash at its end, or empty for the root. */
  table: string
  isStream: boolean
  /** Versions of the target that are not the source's, as after DROP and CREATE. They are deleted first. */
  diverged: string[]
  copies: string[]
}

/** Names by kind. */
export type Entries = Record<'logs' | 'data' | 'directories', string[]>

/** The steps of a sync, in the order that keeps each Delta table of the target readable. */
export interface SyncPlan {
  /** Names that are a file on one side and a directory on the other. */
  conflicts: string[]
  /** What the target has at and below them, in the order of deletion. */
  obstacles: Entries
  directories: string[]
  data: string[]
  logs: LogPlan[]
  /** What only the target has, in the order of deletion. */
  extra: Entries
}

const LOG_FILE = /(?<=^|\/)_delta_log\/[^/]+$/
const STREAM_RECORD = /\/\.checkpoints\/[^/]+\/\d{12}\.jsonl\.gz$/
const COMMIT = /\/\d{20}\.json$|\d{12}\.jsonl\.gz$/
const CHECKPOINT = /^.*\/\d{20}\.checkpoint(?=.*\.(?:parquet|json)$)/

/** @param equal The files that have the same content on both sides. @param root The directory in the mesh. */
export function planSync(source: Listing, target: Listing, equal: ReadonlySet<string>, root = '/'): SyncPlan {
  const conflicts = [...source.keys()].filter(
    name => target.has(name) && (source.get(name) === 'directory') !== (target.get(name) === 'directory'),
  )
  const isObstacle = within(conflicts)
  const [from, to] = [byKind(source, root), byKind(target, root)]
  const isChanged = (name: string): boolean => !equal.has(name)
  const targetLogs = Map.groupBy(to.logs, tableOf)
  const logs = Array.from(Map.groupBy(from.logs, tableOf), ([table, names]): LogPlan => {
    const there = targetLogs.get(table) ?? []
    const latest = names.findLast(name => COMMIT.test(name)) ?? ''
    const first = there.find(
      name => COMMIT.test(name) && (source.has(name) ? isChanged(name) : name > latest),
    )
    const diverged =
      first === undefined ? [] : there.filter(name => name >= first.replace(/json$/, '')).reverse()
    // Readers start at the latest checkpoint. Earlier versions go last, as VACUUM may have removed their data.
    const [start = ''] = CHECKPOINT.exec(names.findLast(name => CHECKPOINT.test(name)) ?? '') ?? []
    const copies = names.filter(name => isChanged(name) || diverged.includes(name))
    copies.sort((a, b) => Number(a < start) - Number(b < start))
    return { table, isStream: !LOG_FILE.test(names[0]!), diverged, copies }
  }).filter(({ copies }) => copies.length > 0)
  const rewound = new Set(logs.flatMap(({ diverged }) => diverged))
  const deleted = (isWanted: (name: string) => boolean): Entries => ({
    logs: to.logs.filter(isWanted).reverse(),
    data: to.data.filter(isWanted).reverse(),
    directories: to.directories.filter(isWanted).reverse(),
  })
  return {
    conflicts,
    obstacles: deleted(isObstacle),
    directories: from.directories.filter(name => target.get(name) !== 'directory'),
    data: from.data.filter(isChanged),
    logs,
    extra: deleted(name => !source.has(name) && !rewound.has(name) && !isObstacle(name)),
  }
}

const NONE: Entries = { logs: [], data: [], directories: [] }

/** The files that a plan deletes. */
export function deletionsOf({ obstacles, logs, extra }: SyncPlan): string[] {
  return [obstacles.logs, obstacles.data, ...logs.map(log => log.diverged), extra.logs, extra.data].flat()
}

/**
 * The plan without its deletions, and without the copies that need some.
 * @param failed Further names that are not copied. The log of a table with such a name stays as it is.
 */
export function withoutDeletions(plan: SyncPlan, failed: readonly string[]): SyncPlan {
  const isBlocked = within(plan.conflicts)
  const missing = [...plan.conflicts, ...failed]
  return {
    conflicts: [],
    obstacles: NONE,
    directories: plan.directories.filter(name => !isBlocked(name)),
    data: plan.data.filter(name => !isBlocked(name)),
    logs: plan.logs.filter(
      ({ table, diverged }) =>
        diverged.length === 0 &&
        !isBlocked(`${table}_delta_log`) &&
        !missing.some(name => name.startsWith(table)),
    ),
    extra: NONE,
  }
}

/** Tests whether a name is one of these, or below one. */
function within(names: readonly string[]): (name: string) => boolean {
  const roots = new Set(names)
  const test = (name: string): boolean => name !== '.' && (roots.has(name) || test(posix.dirname(name)))
  return test
}

/** Name order is version order within a log, and puts `_last_checkpoint` at its end. */
function byKind(listing: Listing, root: string): Entries {
  const isLog = (name: string): boolean => LOG_FILE.test(name) || STREAM_RECORD.test(posix.join(root, name))
  const {
    logs = [],
    data = [],
    directories = [],
  } = Object.groupBy([...listing.keys()].sort(), name =>
    listing.get(name) === 'directory' ? 'directories' : isLog(name) ? 'logs' : 'data',
  )
  return { logs, data, directories }
}

function tableOf(logFile: string): string {
  return logFile.replace(LOG_FILE.test(logFile) ? LOG_FILE : /[^/]+$/, '')
}
