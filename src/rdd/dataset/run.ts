import type { AbortOptions } from '../../base/time/deadline.ts'
import { ShoalError } from '../../base/errors.ts'
import { freeze } from '../lineage/freeze.ts'
import type { LineageAction } from '../lineage/lineage.ts'
import { foldInOrder, partials, resultPartitions } from '../lineage/requester.ts'
import type { JobLabels } from '../plan/job-runner.ts'
import type { Plan } from '../plan/plan.ts'
import { isPromise, notAwaited } from '../../rows/values/awaited.ts'
import type { Dataset } from './dataset.ts'
import type { LabelledPlan } from './job-groups.ts'

/** The optional last parameter of every action. */
export interface ActionOptions extends AbortOptions {
  /** For job lists and progress. @default the action's name */
  name?: string
  /** A task that runs longer is ended; one that does so on a second peer too ends the job with TASK_TIMEOUT. @default no limit */
  taskTimeoutMs?: number
  /**
   * False disables speculative execution. Stages with `forEach*`, `mapAsync`, `flatMapAsync` or `pipe` never use it.
   * @default that of `connect()`, true
   */
  speculation?: boolean
  /** For `cancelJobsWithTag`, in addition to the context's tags. */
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

/** Freezes the lineage, runs the plan, and merges the partial results. */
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
  return { ...(await freeze(lineage, action, environment, { ...options, labels })), labels }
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
