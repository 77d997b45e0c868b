import type { ErrorCode, WireError } from '../../base/errors.ts'
import { SCHEDULER } from '../config.ts'
import type { EndedOutcome } from './scheduler-types.ts'
import type { ExecutorCapacity, ExecutorState } from './state/executor-capacity.ts'
import type { Task } from './state/task-state.ts'
import { DUCKDB_PACKAGE } from '../plan/fragment.ts'
import type { TaskId } from '../plan/task.ts'

/** Errors caused by failovers and dying peers, e.g. while storing a part file. Neither task nor executor is blamed. */
const TRANSIENT_ERRORS: ReadonlySet<ErrorCode> = new Set([
  'NO_QUORUM',
  'NOT_LEADER',
  'STALE_LEADER',
  'UNKNOWN_OUTCOME',
  'LEASE_LOST',
  'UNDER_REPLICATED',
  'UNREACHABLE',
  'CONNECTION_LOST',
  'TIMEOUT',
  // The damaged cache entry is dropped. The next attempt reads another replica or recomputes it.
  'KEPT_DAMAGED',
])

/** How an attempt failed, and where. */
export interface TaskFailure {
  id: TaskId
  peer: string
  outcome: Extract<EndedOutcome, { type: 'failed' | 'worker-died' }>
}

/** The retry policy. Records the failure on the task, and returns the job's error, or undefined to retry. */
export function fatalError(
  task: Task,
  failure: TaskFailure,
  executors: ExecutorCapacity,
): WireError | undefined {
  const { id, peer, outcome } = failure
  const { error } = outcome
  if (outcome.type === 'worker-died') return afterWorkerDeath(task, id, peer, error)
  // A map output that could not be read is lost, which is not the reader's fault.
  if (outcome.fetch !== undefined || TRANSIENT_ERRORS.has(error.code)) {
    const source = outcome.fetch?.peer
    if (source !== undefined && !executors.has(source)) return undefined
    // Overload causes such failures too, so they count less then.
    task.fetchFailures.push({ source, weight: 1 / executors.slowdown })
    const failures = task.fetchFailures.reduce((sum, { weight }) => sum + weight, 0)
    return failures > SCHEDULER.fetchFailuresMax ? error : undefined
  }
  if (hasFullDisk(failure)) {
    const isRepeated = task.fullDisks.includes(peer)
    task.fullDisks.push(peer)
    return isRepeated || !executors.hasOther(new Set(task.fullDisks), task.resources) ? error : undefined
  }
  // A peer whose DuckDB cannot run the plan leaves its SQL tasks to the others. It gets one again only if none remains.
  if (error.code === 'PACKAGE_MISSING' && error.details['package'] === DUCKDB_PACKAGE) {
    if (task.refusedBy.has(peer)) return error
    task.refusedBy.add(peer)
    return undefined
  }
  if (error.code === 'SQL_FAILED') return error
  // The row has had the tries of a second attempt, which would pay for all other rows again.
  if (error.details['retriesExhausted'] === true) return error
  if (error.code === 'TASK_MEMORY' || error.code === 'PLAN_INVALID' || error.code === 'PACKAGE_MISSING')
    return error
  const sameElsewhere = task.errors.some(known => known.peer !== peer && isSame(known.error, error))
  task.errors.push({ peer, error })
  const isFatal = sameElsewhere || task.errors.length >= SCHEDULER.userFailuresMax || executors.size === 1
  return isFatal ? error : undefined
}

/** Whether the executor's own disk is full, rather than that of a peer to which the task writes. */
export function hasFullDisk({ peer, outcome: { error } }: TaskFailure): boolean {
  return error.code === 'DISK_FULL' && error.details['peer'] === peer
}

/**
 * Records that an executor was lost while the task ran on it, and returns the job's error, or undefined to retry. Any
 * number of temporary peers may be lost. A task is blamed only if permanent peers then end under it too.
 */
export function afterPeerLoss(task: Task, { peer, name, isTemporary }: ExecutorState): WireError | undefined {
  if (isTemporary) task.temporaryLosses += 1
  else if (task.needsPermanentPeer) task.permanentLosses.push(peer)
  const { stage, partition, temporaryLosses, permanentLosses } = task
  if (permanentLosses.length < SCHEDULER.poisonPeers) return undefined
  return {
    code: 'TASK_POISON',
    message:
      `${temporaryLosses} temporary and ${permanentLosses.length} permanent peers were lost while they ran ` +
      `partition ${partition} of stage ${stage} (last: ${name}); it is not tried again`,
    details: { stage, partition, peers: permanentLosses },
  }
}

function afterWorkerDeath(
  task: Task,
  { stage, partition }: TaskId,
  peer: string,
  error: WireError,
): WireError | undefined {
  task.workersKilled.push(peer)
  // For these two, the executor has already retried the task in isolation, with the memory of all workers.
  if (error.code === 'TASK_POISON') return error
  if (error.code === 'TASK_OOM')
    return { ...error, message: `partition ${partition} of stage ${stage}: ${error.message}` }
  if (task.workersKilled.length < SCHEDULER.poisonWorkers) return undefined
  return {
    code: 'TASK_POISON',
    message:
      `partition ${partition} of stage ${stage} killed ${task.workersKilled.length} workers ` +
      `(last: ${error.message}); it is not tried again`,
    details: { stage, partition, peers: task.workersKilled },
    cause: error,
  }
}

/** Compares the user-visible errors, ignoring where they occurred. */
function isSame(a: WireError, b: WireError): boolean {
  return a.code === b.code && textOf(a) === textOf(b)
}

function textOf(error: WireError): unknown {
  return error.details['message'] ?? error.message
}
