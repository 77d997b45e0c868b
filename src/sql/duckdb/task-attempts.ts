import { setTimeout } from 'node:timers/promises'
import { FRAGMENT_BYTES_MIN, type Fragment } from '../../rdd/plan/fragment.ts'
import type { FragmentHost } from './fragment-host.ts'

/** The ways in which the task of a fragment is tried, each with the memory that its peer grants. */

const MIB = 2 ** 20
/** With less for each, more threads only run out of memory sooner. */
const THREAD_BYTES = 256 * MIB
/** A task tries with this before it waits for memory. Scans of narrow columns into few groups need no more. */
const TRIAL_BYTES = 24 * MIB
/** After so long a task runs without its grant. */
const WAIT = { everyMs: 20, maxMs: 300_000 } as const
/** Peers grant memory in such steps. */
const GRANT_BYTES = 16 * MIB

export interface Attempt {
  /** A trial may not use the disk. A frugal attempt copies its inputs and is split where it may be. */
  way: 'trial' | 'plain' | 'frugal'
  bytes: number
  threads: number
}

/** Ask for the next one when the one before has run out of memory. */
export async function* attemptsOf(
  fragment: Fragment,
  host: FragmentHost,
  signal: AbortSignal,
): AsyncGenerator<Attempt, void> {
  const { workers, tasksBytes } = host.native
  const { kind } = fragment.output
  const isAlone = host.partitions === 1
  // The least that DuckDB gets is more than a share here. That is harmless unless tasks use it all, so these take turns.
  if (isOvercommitted(host) && fillsMemory(fragment, host) && !isAlone && !isStreamed(fragment)) {
    if (readsOnlyFiles(fragment) && !host.reserve(minimumGrantBytes(host), true))
      yield { way: 'trial', bytes: TRIAL_BYTES, threads: 1 }
    await awaitGrant(host, signal)
    yield { way: 'plain', bytes: FRAGMENT_BYTES_MIN, threads: 1 }
  } else {
    const bytes = granted(host, isAlone ? tasksBytes : tasksBytes / workers)
    // One thread writes the same bytes each time. If an exchange differs, as after a split, its readers start again.
    const threads = isAlone && kind !== 'exchange' ? Math.min(workers, Math.floor(bytes / THREAD_BYTES)) : 1
    yield { way: 'plain', bytes, threads: Math.max(1, threads) }
    await awaitGrant(host, signal)
  }
  yield { way: 'frugal', bytes: granted(host, tasksBytes, minimumGrantBytes(host)), threads: 1 }
}

export function isOvercommitted({ native }: FragmentHost): boolean {
  return native.tasksBytes / native.workers < FRAGMENT_BYTES_MIN
}

/** Its step has more rows than a worker's share of the memory holds. */
export function fillsMemory({ weightBytes = 0 }: Fragment, { native }: FragmentHost): boolean {
  return weightBytes > Math.max(FRAGMENT_BYTES_MIN, native.tasksBytes / native.workers)
}

/** It scans files, and its rows go on as they are read, or are few enough for one task. */
export function isStreamed(fragment: Fragment): boolean {
  const { output } = fragment
  return (
    (output.kind === 'rows' || (output.kind === 'exchange' && output.cut.by === 'nothing')) &&
    readsOnlyFiles(fragment)
  )
}

function readsOnlyFiles({ inputs }: Fragment): boolean {
  return inputs.every(({ source }) => source.kind === 'files')
}

/** @param heldBytes What the task has already, and does not give up. */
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
