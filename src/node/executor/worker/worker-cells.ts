/**
 * Shared memory that controls a worker while a task blocks it: which tasks of a batch have started, which must stop,
 * and counts of output lines. The other side is the peer's main thread, or in a worker process the watchdog thread.
 */
export type WorkerCells = Int32Array<SharedArrayBuffer>

/** Packs the current batch number, a closed flag, and the count of started tasks. */
const BEGUN = 0
/** The batch and number of the task to stop. */
const STOPPED = 1
/** Two counters, described in task-console.ts. */
const OUTPUT = 2
/** The last request for memory that was answered, and whether it was granted. */
const ANSWERED = 4
/** 1 while memory is short. */
const MEMORY_PRESSURE = 5
/** Described in termination-guard.ts. */
const GUARD = 6
const CELLS = 7

/** Greater than the size of any batch. */
const CLOSED = 1 << 6
const BATCH = CLOSED << 1
/** Batch numbers wrap around here. Only nearby numbers are ever compared. */
const BATCHES_MAX = 2 ** 31 / BATCH - 1

export function workerCells(): WorkerCells {
  return new Int32Array(new SharedArrayBuffer(CELLS * Int32Array.BYTES_PER_ELEMENT))
}

export function outputCounts(cells: WorkerCells): WorkerCells {
  return cells.subarray(OUTPUT, OUTPUT + 2)
}

export function guardCell(cells: WorkerCells): WorkerCells {
  return cells.subarray(GUARD)
}

export function batchAfter(batch: number): number {
  return (batch % BATCHES_MAX) + 1
}

/** Atomically claims the next task of a batch, counted from 1. Returns false if the batch is closed. */
export function mayBegin(cells: WorkerCells, batch: number, number: number): boolean {
  const before = Atomics.load(cells, BEGUN)
  // Several batches may have been closed before the worker has seen the first of them.
  const isNext = number === 1 ? isAfter(batch, batchOf(before)) : before === batch * BATCH + number - 1
  return isNext && Atomics.compareExchange(cells, BEGUN, before, batch * BATCH + number) === before
}

/** Prevents further tasks of the batch from starting. Idempotent. @returns how many have started */
export function closeBatch(cells: WorkerCells, batch: number): number {
  for (;;) {
    const before = Atomics.load(cells, BEGUN)
    const begun = batchOf(before) === batch ? before % CLOSED : 0
    const closed = batch * BATCH + CLOSED + begun
    if (Atomics.compareExchange(cells, BEGUN, before, closed) === before) return begun
  }
}

/** Flags a task as cancelled. The batch number keeps a late call from stopping another task. */
export function stopTask(cells: WorkerCells, batch: number, number: number): void {
  Atomics.store(cells, STOPPED, batch * BATCH + number)
}

export function isStopped(cells: WorkerCells, batch: number, number: number): boolean {
  return Atomics.load(cells, STOPPED) === batch * BATCH + number
}

/** The number of lines that the running task has printed but not reported. */
export function unreportedLines(cells: WorkerCells): number {
  return Atomics.load(cells, OUTPUT) + Atomics.load(cells, OUTPUT + 1)
}

/** @param request From 1. */
export function answerRequest(cells: WorkerCells, request: number, isGranted: boolean): void {
  Atomics.store(cells, ANSWERED, 2 * request + (isGranted ? 1 : 0))
  Atomics.notify(cells, ANSWERED)
}

export function setMemoryPressure(cells: WorkerCells, isShort: boolean): void {
  Atomics.store(cells, MEMORY_PRESSURE, isShort ? 1 : 0)
}

export function hasMemoryPressure(cells: WorkerCells): boolean {
  return Atomics.load(cells, MEMORY_PRESSURE) === 1
}

/** Blocks the thread until the request is answered. A timeout counts as a refusal. */
export function waitForAnswer(cells: WorkerCells, request: number, timeoutMs: number): boolean {
  const untilMs = performance.now() + timeoutMs
  for (;;) {
    const answered = Atomics.load(cells, ANSWERED)
    if (Math.floor(answered / 2) === request) return answered % 2 === 1
    const leftMs = untilMs - performance.now()
    if (leftMs <= 0) return false
    Atomics.wait(cells, ANSWERED, answered, leftMs)
  }
}

function isAfter(batch: number, other: number): boolean {
  const ahead = (batch - other + BATCHES_MAX) % BATCHES_MAX
  return ahead > 0 && ahead < BATCHES_MAX / 2
}

function batchOf(cell: number): number {
  return Math.floor(cell / BATCH)
}
