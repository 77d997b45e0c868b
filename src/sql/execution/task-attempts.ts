import { setTimeout } from 'node:timers/promises'
import { FRAGMENT_BYTES_MIN } from '../../rdd/plan/fragment.ts'
import { isOvercommitted, type FragmentHost } from '../duckdb/fragment-host.ts'
import type { TypedFragment } from '../duckdb/typed-plan.ts'

/** The sequence of attempts to run a fragment, each with a memory grant from the peer. */

const MIB = 2 ** 20
/** The minimum memory per thread. Below it, more threads only run out of memory sooner. */
const THREAD_BYTES = 256 * MIB
/** A task tries this limit before it waits for a grant. It suffices for narrow scans into few groups. */
const TRIAL_BYTES = 24 * MIB
/** After `maxMs`, a task runs without its grant. */
const WAIT = { everyMs: 20, maxMs: 300_000 } as const
/** The granularity of memory grants. */
const GRANT_BYTES = 16 * MIB

export interface Attempt {
  /** A trial may not spill. A frugal attempt copies its inputs into tables and, if possible, runs in slices. */
  way: 'trial' | 'plain' | 'frugal'
  bytes: number
  threads: number
}

/** The caller takes the next attempt after the previous one runs out of memory. */
export async function* attemptsOf(
  fragment: TypedFragment,
  host: FragmentHost,
  signal: AbortSignal,
): AsyncGenerator<Attempt, void> {
  const { workers, tasksBytes } = host.native
  const { kind } = fragment.output
  const isAlone = host.partitions === 1
  // DuckDB's minimum exceeds a worker's share here. That matters only for tasks that fill it, so those take turns.
  if (isOvercommitted(host) && fillsMemory(fragment, host) && !isAlone && !isStreamed(fragment)) {
    if (readsOnlyFiles(fragment) && !host.reserve(minimumGrantBytes(host), true))
      yield { way: 'trial', bytes: TRIAL_BYTES, threads: 1 }
    await awaitGrant(host, signal)
    yield { way: 'plain', bytes: FRAGMENT_BYTES_MIN, threads: 1 }
  } else {
    const bytes = granted(host, isAlone ? tasksBytes : tasksBytes / workers)
    // Single-threaded output is deterministic. If an exchange changes, as after slicing, its readers must restart.
    const threads = isAlone && kind !== 'exchange' ? Math.min(workers, Math.floor(bytes / THREAD_BYTES)) : 1
    yield { way: 'plain', bytes, threads: Math.max(1, threads) }
    await awaitGrant(host, signal)
  }
  yield { way: 'frugal', bytes: granted(host, tasksBytes, minimumGrantBytes(host)), threads: 1 }
}

/** Whether the step's input exceeds one worker's share of the memory. */
export function fillsMemory({ weightBytes = 0 }: TypedFragment, { native }: FragmentHost): boolean {
  return weightBytes > Math.max(FRAGMENT_BYTES_MIN, native.tasksBytes / native.workers)
}

/** Whether the fragment only scans files, and either streams its rows or writes a single bucket. */
export function isStreamed(fragment: TypedFragment): boolean {
  const { output } = fragment
  return (
    (output.kind === 'rows' || (output.kind === 'exchange' && output.cut.by === 'nothing')) &&
    readsOnlyFiles(fragment)
  )
}

function readsOnlyFiles({ inputs }: TypedFragment): boolean {
  return inputs.every(({ source }) => source.kind === 'files')
}

/** @param heldBytes The task's current reservation, which is never reduced. */
function granted(host: FragmentHost, wantedBytes: number, heldBytes = 0): number {
  for (
    let bytes = Math.floor(wantedBytes);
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

async function awaitGrant(host: FragmentHost, signal: AbortSignal): Promise<void> {
  for (
    let waitedMs = 0;
    waitedMs < WAIT.maxMs && !host.reserve(minimumGrantBytes(host), true);
    waitedMs += WAIT.everyMs
  ) {
    host.reserve(0)
    await setTimeout(WAIT.everyMs)
    signal.throwIfAborted()
  }
}
