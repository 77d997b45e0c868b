/**
 * Preloaded into the peers and workers of `task-cost`, of any build. It counts their calls, and writes the totals to
 * `$SHOAL_BENCH_COUNTS/PID` on SIGUSR2. A name begins with its kind, as in `request rdd.task.run`.
 */
import fs from 'node:fs'
import { registerHooks, syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { isMainThread } from 'node:worker_threads'

type Callable = (...args: unknown[]) => unknown

/** Code that is appended to modules, which this file must not load itself. */
const PROBES: Record<string, string> = {
  'net/rpc/outbound-requests.ts': `countCalls(OutboundRequests.prototype, 'call', type => 'request ' + type)`,
  'net/rpc/frame-channel.ts': `countCalls(FrameChannel.prototype, 'note', type => 'message ' + type)`,
  'sql/duckdb/database.ts': `for (const name of ['run', 'runLater', 'runInSteps', 'rows', 'typeOf', 'chunks'])
    if (name in Database.prototype) countCalls(Database.prototype, name, sql => 'statement ' + sql.split(' ', 1)[0])`,
}

const { renameSync, writeFileSync } = fs
const counts: Record<string, number> = {}
/** Node's file functions call each other. */
let isInside = false

function countCalls(owner: object, method: string, nameOf: (first: unknown) => string): void {
  const original: Callable = Reflect.get(owner, method)
  function counted(this: unknown, ...args: unknown[]): unknown {
    const name = nameOf(args[0])
    if (isInside) return original.apply(this, args)
    counts[name] = (counts[name] ?? 0) + 1
    isInside = true
    try {
      return original.apply(this, args)
    } finally {
      isInside = false
    }
  }
  Reflect.set(owner, method, Object.assign(counted, original))
}

if (isMainThread) {
  Object.assign(globalThis, { countCalls })
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context)
      const probe = PROBES[url.split('/src/').at(-1)!]
      return probe === undefined
        ? loaded
        : { ...loaded, source: `${fs.readFileSync(new URL(url), 'utf8')}\n;${probe}` }
    },
  })
  for (const name of Object.keys(fs.promises).filter(each => `${each}Sync` in fs))
    countCalls(fs.promises, name, () => `file ${name}`)
  for (const name of Object.keys(fs).filter(each => each.endsWith('Sync')))
    countCalls(fs, name, () => `file ${name}`)
  syncBuiltinESMExports()
  process.on('SIGUSR2', () => {
    const path = join(process.env['SHOAL_BENCH_COUNTS']!, String(process.pid))
    writeFileSync(`${path}.part`, JSON.stringify(counts))
    renameSync(`${path}.part`, path)
  })
}
