import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { ShoalError, sleep } from '../../base/index.ts'
import type { Mesh } from '../../node/index.ts'
import type { RunningPeer } from '../peer/local-peers.ts'

/** Enough that every worker is busy when the victim is chosen. */
const TASKS_PER_WORKER = 4
/** Minimum CPU time of a task, so that a few polls find its worker. */
const TASK_MS = 250
const POLL_MS = 10
/** Long enough that every worker gets one of the tasks that report its pid. */
const PID_TASK_MS = 20
const ROWS = 10_000
const KEYS = 97
/** Matches a worker's command line. */
const WORKER_PROGRAM = /task-worker/

/**
 * Kills one worker process while it runs a task. @returns a description of the fault
 * @throws if the job's result is wrong, and CONFIG_INVALID if no local peer runs its workers as processes
 */
export async function killWorker(
  mesh: Mesh,
  peers: readonly RunningPeer[],
  { workers, signal }: { workers: number; signal: AbortSignal },
): Promise<string> {
  const tasks = TASKS_PER_WORKER * workers * peers.length
  // Spare processes look like workers from outside but run no tasks, so the workers report their own pids.
  const known = await mesh
    .range(0, tasks, 1, tasks)
    .map(() => {
      compute(PID_TASK_MS)
      return process.pid
    })
    .collect({ signal })
  const candidates = peers.flatMap(peer =>
    [...new Set(known)].filter(pid => isWorkerOf(peer, pid)).map(pid => ({ peer, pid })),
  )
  if (candidates.length === 0) throw noProcesses()

  const over = new AbortController()
  const answer = sums(mesh, tasks, signal).finally(() => over.abort())
  // A failure is rethrown below, after the search for a victim.
  answer.catch(() => {})
  let victim: (typeof candidates)[number] | undefined
  while (victim === undefined && !over.signal.aborted) {
    await sleep(POLL_MS)
    victim = candidates.find(({ peer, pid }) => isWorkerOf(peer, pid) && statOf(pid)?.state === 'R')
  }
  if (victim !== undefined) process.kill(victim.pid, 'SIGKILL')
  if (!isDeepStrictEqual(await answer, expectedSums())) {
    const reason = 'a job has a wrong answer after one of its workers was killed'
    throw new ShoalError('INTERNAL', { reason }, reason)
  }
  if (victim === undefined) return 'nothing: the job finished before a busy worker was found'
  return `killed worker ${victim.pid} of ${victim.peer.name} during a job, whose answer is right`
}

/** A shuffle job whose tasks are CPU-bound. */
async function sums(mesh: Mesh, tasks: number, signal: AbortSignal): Promise<(readonly [number, number])[]> {
  const pairs = await mesh
    .range(0, ROWS, 1, tasks)
    .mapPartitions(rows => {
      compute(TASK_MS)
      return rows
    })
    .map((number): [number, number] => [number % KEYS, number])
    .reduceByKey((left, right) => left + right)
    .collect({ signal })
  return pairs.toSorted(([left], [right]) => left - right)
}

/** Spins, because a sleeping worker looks idle. */
function compute(ms: number): void {
  const untilMs = performance.now() + ms
  while (performance.now() < untilMs);
}

function expectedSums(): [number, number][] {
  const found = Array.from({ length: KEYS }, (_, key): [number, number] => [key, 0])
  for (let number = 0; number < ROWS; number++) found[number % KEYS]![1] += number
  return found
}

/** A pid reported by a worker on another machine may belong to any local process. */
function isWorkerOf(peer: RunningPeer, pid: number): boolean {
  const stat = statOf(pid)
  return stat?.parent === peer.pid && WORKER_PROGRAM.test(stat.command)
}

/** Undefined when there is no such process, or no /proc. */
function statOf(pid: number): { state: string; parent: number; command: string } | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8')
    // The second field is the name in parentheses, which may hold anything.
    const [state = '', parent] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    return { state, parent: Number(parent), command }
  } catch {
    return undefined
  }
}

function noProcesses(): ShoalError {
  return new ShoalError(
    'CONFIG_INVALID',
    { option: '--actions', reason: 'no local peer has workers that are processes' },
    'kill-worker needs peers on Linux whose workers are processes: start them with `shoal up --tasks processes` (after `shoal down`), or leave it out',
  )
}
