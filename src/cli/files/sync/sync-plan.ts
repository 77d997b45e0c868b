import { ShoalError } from '../../../base/errors.ts'

/** Everything below a directory, by relative path: the size of a file, or `directory`. */
export type Listing = Map<string, number | 'directory'>

/** The changes to the log of one Delta table. They are made one at a time, after its data is complete. */
export interface LogPlan {
  /** The table's relative path with a slash at its end, or empty for the root. */
  table: string
  /** Versions of the target that are not the source's, as after DROP and CREATE. They are deleted first. */
  diverged: string[]
  copies: string[]
}

/** The steps of a sync, in the order that keeps each Delta table of the target readable. */
export interface SyncPlan {
  directories: string[]
  data: string[]
  logs: LogPlan[]
  /** What only the target has, in the order of deletion. */
  extra: { logs: string[]; data: string[]; directories: string[] }
}

const LOG_FILE = /(?<=^|\/)_delta_log\/[^/]+$/
const COMMIT = /\/\d{20}\.json$/
const CHECKPOINT = /^.*\/\d{20}\.checkpoint(?=.*\.(?:parquet|json)$)/

/** @param equal The files that have the same content on both sides. @throws ALREADY_EXISTS */
export function planSync(source: Listing, target: Listing, equal: ReadonlySet<string>): SyncPlan {
  for (const [path, size] of source) {
    if (!target.has(path) || (size === 'directory') === (target.get(path) === 'directory')) continue
    const message = `${path} is a file on one side and a directory on the other: remove it from the target`
    throw new ShoalError('ALREADY_EXISTS', { path }, message)
  }
  const [from, to] = [byKind(source), byKind(target)]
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
    return { table, diverged, copies: copies.sort((a, b) => Number(a < start) - Number(b < start)) }
  }).filter(({ copies }) => copies.length > 0)
  const rewound = new Set(logs.flatMap(({ diverged }) => diverged))
  const extra = (names: string[]): string[] =>
    names.filter(name => !source.has(name) && !rewound.has(name)).reverse()
  return {
    directories: from.directories.filter(name => !target.has(name)),
    data: from.data.filter(isChanged),
    logs,
    extra: { logs: extra(to.logs), data: extra(to.data), directories: extra(to.directories) },
  }
}

/** Name order is version order within a log, and puts `_last_checkpoint` at its end. */
function byKind(listing: Listing): SyncPlan['extra'] {
  const {
    logs = [],
    data = [],
    directories = [],
  } = Object.groupBy([...listing.keys()].sort(), name =>
    listing.get(name) === 'directory' ? 'directories' : LOG_FILE.test(name) ? 'logs' : 'data',
  )
  return { logs, data, directories }
}

function tableOf(logFile: string): string {
  return logFile.replace(LOG_FILE, '')
}
