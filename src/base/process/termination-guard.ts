import { Session } from 'node:inspector/promises'
import { setTimeout } from 'node:timers/promises'
import type { Worker } from 'node:worker_threads'

/**
 * DuckDB's addon aborts the process if a thread is terminated while the addon has to call back into it. So a worker
 * thread announces such work in a cell that it shares with its parent, which stops the work before it terminates.
 */
type GuardCell = Int32Array<SharedArrayBuffer>

const ENDING = 1
const IN_CALLBACK = 2
const BREAKING_OFF = 4
/** The bits from this one up count the native calls in progress. */
const CALL = 8
const POLL_MS = 20
/** A callback may return by itself for this long. That is safer than breaking it off while it uses the addon. */
const GRACE_MS = 100

/** The cell of this thread. It is shared only if the parent terminates it with `terminateGuarded`. */
let own = new Int32Array(new SharedArrayBuffer(4))

export function useGuardCell(cell: GuardCell): void {
  own = cell
}

/** Defers termination until `call` has settled. @param interrupt Makes it settle soon. */
export async function guardCall<T>(call: () => Promise<T>, interrupt: () => void): Promise<T> {
  const timer = setInterval(() => Atomics.load(own, 0) & ENDING && interrupt(), POLL_MS)
  try {
    if (Atomics.add(own, 0, CALL) & ENDING) throw new Error('the thread is ending')
    return await call()
  } finally {
    clearInterval(timer)
    if (Atomics.sub(own, 0, CALL) & ENDING) block()
  }
}

/** Runs a callback of a guarded call, which the parent may break off. It is skipped if the thread is ending. */
export function guardCallback(run: () => void): void {
  if (Atomics.load(own, 0) & ENDING) throw new Error('the thread is ending')
  Atomics.or(own, 0, IN_CALLBACK)
  try {
    run()
  } finally {
    // The parent has seen the flag, and must not break off any other code.
    if (Atomics.and(own, 0, ~IN_CALLBACK) & BREAKING_OFF) block()
  }
}

function block(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
}

export async function terminateGuarded(worker: Worker, cell: GuardCell): Promise<void> {
  Atomics.or(cell, 0, ENDING)
  let session: Session | undefined
  for (let waitedMs = 0; Atomics.load(cell, 0) >= CALL && worker.threadId !== -1; waitedMs += POLL_MS) {
    if (waitedMs >= GRACE_MS && claimCallback(cell)) session = await breakOff(worker)
    await setTimeout(POLL_MS)
  }
  session?.disconnect()
  await worker.terminate()
}

/** True at most once, and only if the thread is in a callback, which it then does not leave by itself. */
function claimCallback(cell: GuardCell): boolean {
  const state = Atomics.load(cell, 0)
  const isUnclaimed = (state & (IN_CALLBACK | BREAKING_OFF)) === IN_CALLBACK
  return isUnclaimed && Atomics.compareExchange(cell, 0, state, state | BREAKING_OFF) === state
}

/** Unlike termination, this only unwinds the stack, and the thread can still run the addon's error handling. */
async function breakOff(worker: Worker): Promise<Session> {
  const session = new Session()
  session.connect()
  session.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
    const message = JSON.stringify({ id: 1, method: 'Runtime.terminateExecution' })
    if (workerInfo.title.startsWith(`[worker ${worker.threadId}]`))
      void session.post('NodeWorker.sendMessageToWorker', { sessionId, message })
  })
  await session.post('NodeWorker.enable', { waitForDebuggerOnStart: false })
  return session
}
