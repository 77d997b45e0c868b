import { Counter, Histogram, type Registry } from 'prom-client'
import { toWire } from '../../base/index.ts'
import type { JobEvent, RequestWatcher } from '../../node/index.ts'

/** Metrics that are updated as events occur. Known label sets start at 0, so that `rate` sees the first increment. */

const SECONDS = [0.002, 0.01, 0.05, 0.25, 1, 5, 30, 120, 600, 3_600]

/** Message type → the `kind` label of the data that it carries. `kept` means cached partitions. */
const KINDS: Readonly<Record<string, string>> = {
  'dht.file.put': 'file',
  'dht.file.append': 'file',
  'dht.file.get': 'file',
  'dht.block.write': 'block',
  'dht.block.pipe': 'block',
  'dht.block.read': 'block',
  'rdd.shuffle.fetch': 'shuffle',
  'rdd.cache.fetch': 'kept',
  'rdd.cache.copy': 'kept',
  'rdd.result.fetch': 'result',
  'node.broadcast.put': 'broadcast',
  'node.rows.fetch': 'broadcast',
  'node.broadcast.fetch': 'broadcast',
  'gossip.raft.snapshot': 'log',
}

export function countRequests(registry: Registry): RequestWatcher {
  const registers = [registry]
  const operations = new Counter({
    name: 'shoal_file_operations_total',
    help: 'File operations that this peer served. The outcome is `ok` or the error code.',
    labelNames: ['operation', 'outcome'],
    registers,
  })
  const durations = new Histogram({
    name: 'shoal_file_operation_duration_seconds',
    help: 'Duration of file operations, from the request to the last byte.',
    labelNames: ['operation'],
    buckets: SECONDS,
    registers,
  })
  const served = new Counter({
    name: 'shoal_served_bytes_total',
    help: 'Payload of the requests that this peer served (`in`) and of its responses (`out`). The kinds are `file`, `block`, `shuffle`, `kept` (cached partitions), `result`, `broadcast` (with the rows of parallelize) and `log`.',
    labelNames: ['kind', 'direction'],
    registers,
  })
  for (const operation of ['put', 'get']) {
    operations.inc({ operation, outcome: 'ok' }, 0)
    durations.zero({ operation })
  }
  for (const kind of Object.values(KINDS))
    for (const direction of ['in', 'out']) served.inc({ kind, direction }, 0)
  return name => {
    // Exactly-once puts and appends count as the plain ones.
    const type = name.replace(/\.once$/, '')
    const kind = KINDS[type]
    const [, operation] = /^dht\.(?:file|namespace)\.(.+)/.exec(type) ?? []
    if (kind === undefined && operation === undefined) return undefined
    const startMs = performance.now()
    return {
      onBytes(direction, bytes) {
        if (kind !== undefined) served.inc({ kind, direction }, bytes)
      },
      onEnd(error) {
        if (operation === undefined) return
        operations.inc({ operation, outcome: error === undefined ? 'ok' : toWire(error).code })
        durations.observe({ operation }, (performance.now() - startMs) / 1000)
      },
    }
  }
}

export function countJobs(registry: Registry): (event: JobEvent) => void {
  const registers = [registry]
  const jobs = new Counter({
    name: 'shoal_jobs_total',
    help: 'Jobs that ended while this peer was the leader: `done`, `failed` or `cancelled`.',
    labelNames: ['outcome'],
    registers,
  })
  const durations = new Histogram({
    name: 'shoal_job_duration_seconds',
    help: 'Duration of the jobs that ended while this peer was the leader.',
    buckets: SECONDS,
    registers,
  })
  const retries = new Counter({
    name: 'shoal_task_retries_total',
    help: 'Task attempts after the first, in jobs that ended while this peer was the leader.',
    registers,
  })
  for (const outcome of ['done', 'failed', 'cancelled']) jobs.inc({ outcome }, 0)
  return event => {
    if (event.type !== 'job-ended') return
    jobs.inc({ outcome: event.status })
    durations.observe(event.durationMs / 1000)
    retries.inc(event.retried)
  }
}
