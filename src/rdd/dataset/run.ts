import type { AbortOptions } from '../../base/time/deadline.ts'
import { ShoalError } from '../../base/errors.ts'
import { freeze } from '../lineage/freeze.ts'
import type { LineageAction } from '../lineage/lineage.ts'
import { foldInOrder, partials, resultPartitions } from '../lineage/requester.ts'
import type { JobLabels } from '../plan/ports/job-runner.ts'
import type { Plan } from '../plan/plan.ts'
import { isPromise, notAwaited } from '../../rows/values/awaited.ts'
import type { Dataset } from './dataset.ts'
import type { LabelledPlan } from './job-groups.ts'

/** The optional last argument of every action. Its `signal` cancels the job. */
export interface ActionOptions extends AbortOptions {
  /** The name of the job in job lists and progress reports. @default the name of the action */
  name?: string
  /**
   * The time limit of each task. If a task exceeds it on two peers, the job fails with TASK_TIMEOUT.
   * @default no limit
   */
  taskTimeoutMs?: number
  /**
   * Whether a task that is much slower than the others may also be started on a second peer. It applies to the action's
   * helper jobs too. Stages with `forEach*`, `mapAsync`, `flatMapAsync`, `mapBatches` or `pipe` never speculate.
   * @default the option of connect(), which is true by default
   */
  speculation?: boolean
  /**
   * Whether the job reads and shuffles only the fields that its functions use, and skips files that its filters reject.
   * Results are the same either way, but errors and warnings about unread values need `false`.
   * @default the option of connect(), which is true by default
   */
  optimize?: boolean
  /** Tags by which `cancelJobsWithTag` finds the job, in addition to those from `addJobTag`. */
  tags?: readonly string[]
}

/** An action as a value: how to compute each partition's partial result, and how to merge these. */
export interface ResultAction<R, Part = R> {
  name: string
  partial: LineageAction
  /** The initial value. Without it the first partial result is used, and an empty RDD throws EMPTY_RDD. */
  start?: (() => R) | undefined
  /** Called in partition order, so that the result does not depend on timing. */
  merge: (result: R, partial: Part) => R
}

/**
 * The path of most actions from call to result. It *freezes* the lineage into a plan (resolves files and captures
 * functions), runs the plan, and merges the partial results in partition order, whichever task finishes first.
 */
export async function run<R, Part>(
  dataset: Dataset,
  { name, partial, start, merge }: ResultAction<R, Part>,
  options: ActionOptions = {},
  labels?: JobLabels,
): Promise<R> {
  const plan = await frozen(dataset, partial, options, labels)
  let isBegun = start !== undefined
  let result = start?.()
  await foldInOrder(partialRows(dataset, plan, name, options), resultPartitions(plan), rows => {
    for (const row of rows) {
      result = isBegun ? merge(result as R, row as Part) : (row as R)
      isBegun = true
    }
  })
  if (!isBegun) throw empty(name)
  if (isPromise(result)) throw notAwaited(`${name}()`)
  return result as R
}

/** The plan of an action. @param labels Fixed when the action is called, since they may change during planning. */
export async function frozen(
  { lineage, environment }: Dataset,
  action: LineageAction,
  options: ActionOptions,
  labels = environment.runner.labels(options),
): Promise<LabelledPlan> {
  return {
    ...(await freeze(lineage, action, environment, { ...options, labels, omitsLineage: true })),
    labels,
  }
}

/** The plan as far as it is known without running helper jobs. */
export function sketch({ lineage, environment }: Dataset, options: AbortOptions = {}): Promise<Plan> {
  return freeze(lineage, { kind: 'collect' }, environment, { ...options, sample: false })
}

/** Runs a plan, and yields each partition's rows as they arrive. */
export function partialRows(
  { environment }: Dataset,
  { labels, ...plan }: LabelledPlan,
  name: string,
  { signal, ...options }: ActionOptions,
  ordered = false,
): ReturnType<typeof partials> {
  return partials(environment.runner, plan, { name: options.name ?? name, signal, labels, ordered })
}

export function empty(action: string): ShoalError<'EMPTY_RDD'> {
  return new ShoalError(
    'EMPTY_RDD',
    { action },
    `${action}() of an RDD without elements; use isEmpty() or fold()`,
  )
}
