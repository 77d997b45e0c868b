import { FRAGMENT_BYTES_MIN } from '../../rdd/plan/fragment.ts'
import { guaranteedBytes, largestGrantBytes, loanBytes } from '../../rdd/task/borrowed-memory.ts'
import { shareBytes, type FragmentHost } from '../duckdb/fragment-host.ts'
import type { TypedFragment } from '../duckdb/typed-plan.ts'

/** The sequence of attempts to run a fragment, each with a memory grant from the peer. */

const MIB = 2 ** 20
/** The minimum memory per thread. Below it, more threads only run out of memory sooner. */
const THREAD_BYTES = 256 * MIB
/** A task tries this limit before it waits for a grant. It suffices for narrow scans into few groups. */
const TRIAL_BYTES = 24 * MIB
/** The granularity of memory grants. */
const GRANT_BYTES = 16 * MIB
/** A step is light if all its input takes at most this fraction of one worker's guaranteed memory. */
const LIGHT_FRACTION = 1 / 4

export interface Attempt {
  /**
   * A trial may not spill. The last two read their input from small files and, if possible, run in slices. The last also
   * borrows the peer's idle memory, while other large tasks wait.
   */
  way: 'trial' | 'plain' | 'sliced' | 'borrowing'
  bytes: number
  threads: number
}

/** The caller takes the next attempt after the previous one runs out of memory. */
export async function* attemptsOf(
  fragment: TypedFragment,
  host: FragmentHost,
): AsyncGenerator<Attempt, void> {
  const { native } = host
  const isAlone = host.partitions === 1
  const minimumBytes = minimumGrantBytes(host)
  // A worker's guaranteed memory may be below DuckDB's minimum. That matters only for tasks that fill it, so those wait.
  const mustWait = fillsMemory(fragment, host) && !isAlone && !isStreamed(fragment)
  if (mustWait) {
    if (readsOnlyFiles(fragment) && !host.reserve(minimumBytes, true))
      yield { way: 'trial', bytes: TRIAL_BYTES, threads: 1 }
    await host.awaitMemory(minimumBytes)
  }
  // Single-threaded output is deterministic. If an exchange changes, as after slicing, its readers must restart.
  const threadsMax = isAlone && fragment.output.kind !== 'exchange' ? native.workers : 1
  const fullBytes = isAlone ? Infinity : native.tasksBytes / native.workers
  // Asking the peer for more costs a round trip, which a light task would not repay.
  const wantedBytes = threadsMax === 1 && isLight(fragment, host) ? guaranteedBytes(native) : fullBytes
  const bytes = granted(host, wantedBytes, mustWait ? minimumBytes : 0)
  yield { way: 'plain', bytes, threads: Math.max(1, Math.min(threadsMax, Math.floor(bytes / THREAD_BYTES))) }

  await host.awaitMemory(minimumBytes)
  yield { way: 'sliced', bytes: granted(host, Infinity, minimumBytes), threads: 1 }

  await host.awaitMemory(loanBytes(native))
  yield { way: 'borrowing', bytes: Math.max(loanBytes(native), FRAGMENT_BYTES_MIN), threads: 1 }
}

export function isSliced({ way }: Attempt): boolean {
  return way === 'sliced' || way === 'borrowing'
}

/** Whether the step's input exceeds one worker's share of the memory. */
export function fillsMemory({ weightBytes = 0 }: TypedFragment, host: FragmentHost): boolean {
  return weightBytes > shareBytes(host)
}

/** Whether the fragment only scans files, and either streams its rows or writes a single bucket. */
export function isStreamed(fragment: TypedFragment): boolean {
  const { output } = fragment
  return (
    (output.kind === 'rows' || (output.kind === 'exchange' && output.cut.by === 'nothing')) &&
    readsOnlyFiles(fragment)
  )
}

/** Without any input, a query generates its rows, and their size is unknown. */
function isLight({ weightBytes = 0 }: TypedFragment, { native }: FragmentHost): boolean {
  const bytes = guaranteedBytes(native)
  return bytes >= THREAD_BYTES && weightBytes > 0 && weightBytes <= LIGHT_FRACTION * bytes
}

function readsOnlyFiles({ inputs }: TypedFragment): boolean {
  return inputs.every(({ source }) => source.kind === 'files')
}

/** @param heldBytes The task's current reservation, which is never reduced. */
function granted(host: FragmentHost, wantedBytes: number, heldBytes: number): number {
  for (
    let bytes = Math.floor(Math.min(wantedBytes, largestGrantBytes(host.native)));
    bytes >= Math.max(MIB, heldBytes);
    bytes = Math.floor(bytes * 0.75)
  )
    if (host.reserve(bytes)) return Math.max(bytes, FRAGMENT_BYTES_MIN)
  return FRAGMENT_BYTES_MIN
}

/** A peer can always grant half of its memory for tasks, once the others have ended. */
function minimumGrantBytes({ native }: FragmentHost): number {
  return Math.min(FRAGMENT_BYTES_MIN, GRANT_BYTES * Math.floor(native.tasksBytes / 2 / GRANT_BYTES))
}
