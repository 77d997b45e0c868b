import { Session } from 'node:inspector/promises'
import { setTimeout } from 'node:timers/promises'
import type { Worker } from 'node:worker_threads'

/**
 * DuckDB's addon aborts the process if a thread is terminated while it loads the addon, calls it, or awaits it. So a
 * worker thread *guards* each such call: it counts it in a cell that it shares with its parent. The parent marks the
 * thread as ending, and terminates it once the count is zero. JavaScript that keeps a call from finishing is *broken
 * off*: its stack is unwound, but the thread lives on.
 */
type GuardCell = Int32Array<SharedArrayBuffer>

const ENDING = 1
const IN_CALLBACK = 2
const BREAKING_OFF = 4
const IN_SYNC_CALL = 8
/** The bits from this one up count the guarded calls in progress. */
const CALL = 16
const POLL_MS = 20
/** A callback may return by itself for this long. That is safer than breaking it off while it uses the addon. */
const GRACE_MS = 100
/** Any other JavaScript, such as that of a `mapAsync` beside a statement, may hold up the event loop for this long. */
const STALL_MS = 1_000

/** The `execArgv` of a guarded thread. Otherwise Node ends the process when the callback of a timer is broken off. */
export const GUARDED_THREAD_FLAGS = ['--no-force-async-hooks-checks']

/** The cell of this thread. It is shared only if the parent terminates it with `terminateGuarded`. */
let own = new Int32Array(new SharedArrayBuffer(4))

export function useGuardCell(cell: GuardCell): void {
  own = cell
}

/** Defers termination until `call` has settled. @param interrupt Makes it settle soon. */
export async function guardCall<T>(call: () => Promise<T>, interrupt?: () => void): Promise<T> {
  beginCall()
  const timer = setInterval(() => {
    if (Atomics.load(own, 0) & ENDING) interrupt?.()
  }, POLL_MS)
  try {
    return await call()
  } finally {
    clearInterval(timer)
    endCall()
  }
}

/** Defers termination until `call` has returned. It is never broken off, so it must not run a user's code. */
export function guardSyncCall<T>(call: () => T): T {
  beginCall()
  Atomics.or(own, 0, IN_SYNC_CALL)
  try {
    return call()
  } finally {
    Atomics.and(own, 0, ~IN_SYNC_CALL)
    endCall()
  }
}

function beginCall(): void {
  const before = Atomics.add(own, 0, CALL)
  // The parent may have seen a count of zero already.
  if (mayTerminate(before)) endCall()
}

function endCall(): void {
  const after = Atomics.sub(own, 0, CALL) - CALL
  if (mayTerminate(after)) block()
}

function mayTerminate(state: number): boolean {
  return (state & ENDING) !== 0 && state < CALL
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

/** Tells a thread to finish its guarded calls. @returns whether it has any */
export function markEnding(cell: GuardCell): boolean {
  return Atomics.or(cell, 0, ENDING) >= CALL
}

/** It has no deadline, because terminating a thread that is still in a call would abort the process. */
export async function terminateGuarded(worker: Worker, cell: GuardCell): Promise<void> {
  markEnding(cell)
  let session: Session | undefined
  let stalledMs = 0
  for (let waitedMs = 0; Atomics.load(cell, 0) >= CALL && worker.threadId !== -1; waitedMs += POLL_MS) {
    const isClaimed = waitedMs >= GRACE_MS && claimCallback(cell)
    if (isClaimed || stalledMs >= STALL_MS) {
      session?.disconnect()
      session = await breakOff(worker)
      stalledMs = 0
    }
    stalledMs = (await staysBusy(worker, cell)) ? stalledMs + POLL_MS : 0
  }
  session?.disconnect()
  await worker.terminate()
}

/** Waits for `POLL_MS`. True if the thread's event loop was never idle, and no synchronous call explains it. */
async function staysBusy({ performance }: Worker, cell: GuardCell): Promise<boolean> {
  const { idle } = performance.eventLoopUtilization()
  await setTimeout(POLL_MS)
  const isExplained = (Atomics.load(cell, 0) & IN_SYNC_CALL) !== 0
  return !isExplained && performance.eventLoopUtilization().idle === idle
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
