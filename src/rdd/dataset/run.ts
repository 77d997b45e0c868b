import type { AbortOptions } from '../../base/deadline.ts'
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
   * False: a slow task gets no second attempt beside the first. Stages with `forEach*`, `mapAsync`, `flatMapAsync` or `pipe`
   * never get one. @default that of `connect()`, true
   */
  speculation?: boolean
  /** To cancel it by, with `cancelJobsWithTag`, beside those set for all. */
  tags?: readonly string[]
}

/** An action as a value: what each partition comes to, and how the result is made of that. */
export interface ResultAction<R, Part = R> {
  name: string
  partial: LineageAction
  /** The result before the first partial one. Without it that is the first partial one itself, and nothing is EMPTY_RDD. */
  start?: (() => R) | undefined
  /** Gets the rows that partitions came to in partition order, so the result does not depend on who was faster. */
  merge: (result: R, partial: Part) => R
}

/** Freezes the lineage (captures every function, once), runs it, and merges what partitions come to. */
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

/** The plan of an action. @param labels Those of when the action was called, whatever is set while the plan is made. */
export async function frozen(
  { lineage, environment }: Dataset,
  action: LineageAction,
  options: ActionOptions,
  labels = environment.runner.labels(options),
): Promise<LabelledPlan> {
  return { ...(await freeze(lineage, action, environment, { ...options, labels })), labels }
}

/** The plan as far as it is known without a job. */
export function sketch({ lineage, environment }: Dataset, options: AbortOptions = {}): Promise<Plan> {
  return freeze(lineage, { kind: 'collect' }, environment, { ...options, sample: false })
}

/** Runs a plan: the rows that each partition comes to, as they come. */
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
