import { sleep, toWire, type Logger } from '../../../base/index.ts'
import {
  TASK_OUTPUT,
  type PrintedBatch,
  type PrintedLine,
  type Requester,
  type TaskId,
} from '../../../rdd/index.ts'

interface Queue {
  owner: { requester: Requester }
  printed: { id: TaskId; lines: PrintedLine[] }[]
  waitingLines: number
  sending: Promise<void> | undefined
}

export interface TaskOutputSenderParts {
  peer: { id: string; name: string }
  /** If it rejects, the batch is sent again. */
  send: (batch: PrintedBatch, owner: Queue['owner']) => Promise<unknown>
  /** Aborts when the executor closes. */
  signal: AbortSignal
  log: Logger
}

export type TaskOutputSink = Pick<TaskOutputSender, 'add' | 'flush' | 'forgetJob'>

/**
 * Forwards the lines that tasks print to one receiver of `routeTaskOutput`, in order for each job. It never blocks a
 * task: when the queue is full or the receiver stays unreachable, lines are replaced by their count.
 */
export class TaskOutputSender {
  readonly #parts: TaskOutputSenderParts
  readonly #queues = new Map<string, Queue>()

  constructor(parts: TaskOutputSenderParts) {
    this.#parts = parts
  }

  add(owner: Queue['owner'], jobId: string, id: TaskId, lines: readonly PrintedLine[]): void {
    let queue = this.#queues.get(jobId)
    if (queue === undefined) {
      queue = { owner, printed: [], waitingLines: 0, sending: undefined }
      this.#queues.set(jobId, queue)
    }
    const last = queue.printed.at(-1)
    const entry = last !== undefined && last.id === id ? last : { id, lines: [] }
    if (entry !== last) queue.printed.push(entry)
    for (const line of lines) take(queue, entry.lines, line)
    queue.sending ??= this.#send(jobId, queue)
  }

  /** Resolves when the job's output so far is delivered, or after `TASK_OUTPUT.flushMs`. */
  async flush(jobId: string): Promise<void> {
    const sending = this.#queues.get(jobId)?.sending
    if (sending === undefined) return
    const over = new AbortController()
    const signal = AbortSignal.any([over.signal, this.#parts.signal])
    await Promise.race([sending, sleep(TASK_OUTPUT.flushMs, { signal }).catch(() => {})])
    over.abort()
  }

  forgetJob(jobId: string): void {
    this.#queues.delete(jobId)
  }

  async #send(jobId: string, queue: Queue): Promise<void> {
    const { peer, send, signal, log } = this.#parts
    // Batch the lines of this turn of the event loop.
    await Promise.resolve()
    let tries = 0
    while (queue.printed.length > 0 && !signal.aborted && this.#queues.get(jobId) === queue) {
      const printed = takeBatch(queue)
      try {
        await send({ jobId, peer: peer.id, peerName: peer.name, printed }, queue.owner)
        tries = 0
      } catch (error) {
        log.debug({ jobId, error: toWire(error) }, 'could not send task output')
        queue.printed.unshift(...printed)
        for (const { lines } of printed) queue.waitingLines += lines.length
        tries += 1
        if (tries >= SEND_TRIES_MAX) suppressQueued(queue)
        await sleep(SEND_AGAIN_MS, { signal }).catch(() => {})
      }
    }
    queue.sending = undefined
    if (queue.printed.length === 0 && this.#queues.get(jobId) === queue) this.#queues.delete(jobId)
  }
}

/** The retry interval while a client reattaches or the mesh elects a leader. */
const SEND_AGAIN_MS = 200
/** After this many failures, queued lines are replaced by their count. */
const SEND_TRIES_MAX = 25

function take(queue: Queue, lines: PrintedLine[], line: PrintedLine): void {
  if (queue.waitingLines < TASK_OUTPUT.waitingLinesMax) {
    // Copy a count, because it is incremented later and other senders share the object.
    lines.push('suppressed' in line ? { ...line } : line)
    queue.waitingLines += 1
    return
  }
  const suppressed = 'suppressed' in line ? line.suppressed : 1
  const last = lines.at(-1)
  if (last !== undefined && 'suppressed' in last) last.suppressed += suppressed
  else {
    lines.push({ suppressed })
    queue.waitingLines += 1
  }
}

/** `batchLines` lines of the maximum length fit in a message head of one megabyte. */
function takeBatch(queue: Queue): Queue['printed'] {
  const batch: Queue['printed'] = []
  let freeLines: number = TASK_OUTPUT.batchLines
  while (freeLines > 0 && queue.printed.length > 0) {
    const first = queue.printed[0]!
    if (first.lines.length <= freeLines) {
      batch.push(first)
      queue.printed.shift()
      freeLines -= first.lines.length
      queue.waitingLines -= first.lines.length
    } else {
      batch.push({ id: first.id, lines: first.lines.splice(0, freeLines) })
      queue.waitingLines -= freeLines
      freeLines = 0
    }
    if (first.lines.length === 0 && queue.printed[0] === first) queue.printed.shift()
  }
  return batch
}

/** Replaces the queued lines of each attempt by their count. */
function suppressQueued(queue: Queue): void {
  queue.printed = queue.printed.map(({ id, lines }) => {
    const suppressed = lines.reduce((sum, line) => sum + ('suppressed' in line ? line.suppressed : 1), 0)
    return { id, lines: [{ suppressed }] }
  })
  queue.waitingLines = queue.printed.length
}
