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
/** The bits from this one up count the native calls in progress. */
const CALL = 4
const POLL_MS = 20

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
    awaitEnd(Atomics.sub(own, 0, CALL))
  }
}

/** Runs a callback of a guarded call, which the parent may break off. It is skipped if the thread is ending. */
export function guardCallback(run: () => void): void {
  if (Atomics.or(own, 0, IN_CALLBACK) & ENDING) throw new Error('the thread is ending')
  try {
    run()
  } finally {
    // The parent has seen the flag, and must not break off any other code.
    awaitEnd(Atomics.and(own, 0, ~IN_CALLBACK))
  }
}

function awaitEnd(state: number): void {
  if (state & ENDING) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
}

export async function terminateGuarded(worker: Worker, cell: GuardCell): Promise<void> {
  const isInCallback = (Atomics.or(cell, 0, ENDING) & (ENDING | IN_CALLBACK)) === IN_CALLBACK
  const session = isInCallback ? new Session() : undefined
  session?.connect()
  // Unlike termination, this only unwinds the stack, and the thread can still run the addon's error handling.
  session?.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
    const message = JSON.stringify({ id: 1, method: 'Runtime.terminateExecution' })
    if (workerInfo.title.startsWith(`[worker ${worker.threadId}]`))
      void session.post('NodeWorker.sendMessageToWorker', { sessionId, message })
  })
  await session?.post('NodeWorker.enable', { waitForDebuggerOnStart: false })
  while (Atomics.load(cell, 0) >= CALL && worker.threadId !== -1) await setTimeout(POLL_MS)
  session?.disconnect()
  await worker.terminate()
}
