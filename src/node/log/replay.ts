import { once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { moduleBeside, pack } from '../../base/index.ts'

export interface ReplayStart {
  base: Uint8Array | undefined
}

export interface ReplayBatch {
  /** The msgpack-encoded entries: index, term, log time and command of each. */
  entries: Uint8Array
  last: boolean
}

export interface ReplayedCommand {
  index: number
  term: number
  timeMs: number
  data: Uint8Array
}

/** The size of a batch for the worker thread. Copying it takes a fraction of a millisecond. */
const BATCH_BYTES = 256 * 1024

/**
 * Builds a snapshot in a worker thread, by applying the commands to `base` or to an empty state. The buffer of `base`
 * is transferred. The state machine is deterministic, so the main thread need not pause to serialize its own state.
 */
export async function replay(
  base: Uint8Array | undefined,
  commands: readonly ReplayedCommand[],
  signal: AbortSignal,
): Promise<Uint8Array> {
  signal.throwIfAborted()
  const worker = new Worker(moduleBeside(import.meta.url, 'snapshot-worker'), {
    workerData: { base } satisfies ReplayStart,
    transferList: base === undefined ? [] : [base.buffer as ArrayBuffer],
    execArgv: [],
  })
  worker.unref()
  try {
    const made = once(worker, 'message', { signal }) as Promise<[Uint8Array]>
    const ended = once(worker, 'exit', { signal }).then(([code]) => {
      throw new Error(`the thread that makes snapshots ended with code ${String(code)}`)
    })
    ended.catch(() => {})
    made.catch(() => {})
    for await (const batch of batchesOf(commands))
      worker.postMessage(batch, [batch.entries.buffer as ArrayBuffer])
    const [snapshot] = await Promise.race([made, ended])
    return snapshot
  } finally {
    await worker.terminate()
  }
}

async function* batchesOf(commands: readonly ReplayedCommand[]): AsyncGenerator<ReplayBatch> {
  let batch: [number, number, number, Uint8Array][] = []
  let bytes = 0
  for (const { index, term, timeMs, data } of commands) {
    batch.push([index, term, timeMs, data])
    bytes += data.byteLength
    if (bytes < BATCH_BYTES) continue
    yield { entries: ownBytes(batch), last: false }
    await nextTurn()
    batch = []
    bytes = 0
  }
  yield { entries: ownBytes(batch), last: true }
}

/** Encodes a value into its own buffer, which can be transferred to another thread. */
function ownBytes(value: unknown): Uint8Array {
  return new Uint8Array(pack(value))
}
