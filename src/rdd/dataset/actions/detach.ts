import { withoutCopies } from '../calls/copy-jobs.ts'
import { subjectOf } from '../job-subjects.ts'
import { ShoalError } from '../../../base/errors.ts'
import { encodeRows, watchEncoded } from '../../../rows/index.ts'
import { checkOptionsOf } from '../../known-options.ts'
import { origin } from '../../lineage/builders.ts'
import { freeze } from '../../lineage/freeze.ts'
import type { Lineage } from '../../lineage/lineage.ts'
import { actionFn } from '../../lineage/operand.ts'
import { objectSink, savedLineage, withSummary, type Sink } from '../../lineage/saved-lineage.ts'
import { mergedToOne } from '../../lineage/operators/trees.ts'
import { runsUserCode } from '../../lineage/user-code.ts'
import {
  readsStoredResult,
  type DetachedJob,
  type DetachedOutput,
  type DetachOptions,
} from '../../plan/detached-job.ts'
import type { Plan, PlanNode } from '../../plan/plan.ts'
import { isRemotePath } from '../../plan/remote-access.ts'
import { derived, type Dataset } from '../dataset.ts'
import { withSpeculation } from '../job-groups.ts'
import { DETACHED_JOB_OPTIONS } from '../option-names.ts'
import { countBeforeDetaching } from './bad-records.ts'
import { partialsOf, type DetachableAction } from './result-actions.ts'
import { sketch } from '../run.ts'
import { sampleColumns } from '../columns/inferred-columns.ts'
import { fittedToFolders } from '../saving/appending.ts'
import { checkOutput, modeOf, type OutputOptions } from '../saving/saving.ts'

/** The detached counterparts of `run` and `save`: the mesh completes the job without the client. */

export interface Detaching extends DetachOptions {
  ttlMs: number
}

/** Levels in which partial results are merged on the peers; there is no requester to do it. */
const MERGE_DEPTH = 2

/** Submits an action whose result the mesh retains until it is taken. */
export async function detach<R, Part>(
  dataset: Dataset,
  options: Detaching,
  action: DetachableAction<R, Part>,
): Promise<DetachedJob<R>> {
  const { name, fold } = action
  const partials = derived(dataset, partialsOf(dataset.lineage, action))
  const rows = fold === 'row' ? await mergedOnPeers(partials, options, action) : partials
  const output = { kind: 'result', fold, ttlMs: options.ttlMs } as const
  return submit<R>(rows, options, '', { ...objectSink(), name }, output)
}

export async function detachSaving(
  dataset: Dataset,
  options: Detaching,
  path: string,
  sink: Sink,
  saving: OutputOptions = {},
): Promise<DetachedJob<void>> {
  const { signal } = options
  const { replication } = saving
  const { name, inferred, layout } = sink
  const withoutFiles = (lineage: Lineage): Promise<DetachedJob<void>> => {
    const none = { kind: 'result', fold: 'none', ttlMs: options.ttlMs } as const
    return submit(derived(dataset, lineage), options, '', { ...objectSink(), name }, none)
  }
  // The caller still gets a job to wait for.
  if (!(await checkOutput(dataset, path, sink, { ...saving, signal })))
    return withoutFiles({ op: 'parallelize', ...origin(name), slices: [] })
  const mode = modeOf(name, saving)
  const output: DetachedOutput = {
    kind: 'files',
    path,
    overwrite: mode === 'overwrite',
    ttlMs: options.ttlMs,
    merge: { mode, ...layout, sparesTables: true },
  }
  const start = async (rows: Dataset, given: Sink): Promise<DetachedJob<void>> => {
    const chosen = await fittedToFolders(dataset.environment.files, path, given, { mode, signal })
    if (!isRemotePath(path)) return submit(rows, options, path, chosen, output, replication)
    const { detachedS3Save } = await import('../saving/s3-saving.ts')
    return withoutFiles(await detachedS3Save(rows.lineage, { path, mode, sink: chosen }, { signal }))
  }
  if (inferred === undefined) return start(dataset, sink)
  if (runsUserCode(dataset.lineage)) {
    // A cache would belong to this client, and make it wait for all rows.
    const rows = derived(dataset, withSummary(dataset.lineage, name, inferred, layout.partitionBy))
    return start(rows, inferred.packedSink)
  }
  const labels = dataset.environment.runner.labels(options)
  const seen = await sampleColumns(dataset, name, inferred, { signal, labels })
  return start(dataset, inferred.sinkOf(seen))
}

/** Reduces the partial results to one row, or to none if there is neither input nor a zero value. */
async function mergedOnPeers<R, Part>(
  partials: Dataset,
  { signal }: Detaching,
  { name, merge, start }: DetachableAction<R, Part>,
): Promise<Dataset> {
  const fn = actionFn(partials, merge, name)
  const { partitions } = (await sketch(partials, { signal })).nodes.at(-1)!
  if (partitions === 0) {
    using watch = watchEncoded()
    const slices = start === undefined ? [] : [encodeRows([start()])]
    const lineage: Lineage = { op: 'parallelize', ...origin(name), slices }
    lineage.marks.classes = watch.ids
    return derived(partials, lineage)
  }
  return derived(partials, mergedToOne(partials.lineage, name, fn, partitions, MERGE_DEPTH))
}

async function submit<R>(
  dataset: Dataset,
  options: Detaching,
  path: string,
  sink: Sink,
  output: DetachedOutput,
  replication?: number,
): Promise<DetachedJob<R>> {
  const { environment } = dataset
  const { detacher, runner } = environment
  const { signal, name, taskTimeoutMs } = options
  if (detacher === undefined) {
    const what = 'a detached job outside a mesh'
    throw new ShoalError(
      'PLAN_INVALID',
      { reason: what },
      `${what}: only peers can run a job without its client`,
    )
  }
  const { lineage, action } = savedLineage(dataset.lineage, path, sink, { replication })
  const labels = runner.labels(options)
  const plan = await freeze(lineage, action, environment, { signal, labels, taskTimeoutMs, withValues: true })
  checkDetachable(plan)
  await runner.checkIntegers(plan, { signal })
  await countBeforeDetaching(environment, plan, { signal, labels })
  const terms = { partitions: plan.nodes.at(-1)!.partitions, suffix: sink.suffix, output }
  const granted = await environment.files.withAccess(plan, true, { signal })
  // Nobody could restart a detached job without a stored copy that has refused a row.
  const direct = withoutCopies(granted)
  const unoptimized = withSpeculation(runner.repeatedReads.checked(direct.plan), labels)
  runner.calls.beforeDetaching(unoptimized, direct.originals)
  const optimizer = await runner.optimizer(labels)
  const optimized = await optimizer?.optimizeJob(unoptimized, { isHelper: false })
  const job = await detacher.detach<R>(optimized ?? unoptimized, terms, {
    signal,
    name: name ?? sink.name,
    subject: subjectOf(plan, output.kind === 'files' ? output.path : undefined),
    ...(labels.callSite !== undefined && { callSite: labels.callSite }),
  })
  return checkOptionsOf(job, DETACHED_JOB_OPTIONS)
}

/** Refuses a plan that uses anything which ends with the client's session. */
function checkDetachable({ nodes, accumulators = [] }: Plan): void {
  const what =
    accumulators.length > 0
      ? 'an accumulator, whose total is with its client: count with an action'
      : nodes.some(readsOfSession)
        ? 'a local file, a stream or a checkpoint without a path, which are stored only as long as their client lives: put them into the mesh, with a path of your own'
        : undefined
  if (what === undefined) return
  throw new ShoalError('PLAN_INVALID', { reason: what }, `a detached job cannot use ${what}`)
}

function readsOfSession(node: PlanNode): boolean {
  if (node.op === 'kept') return true
  if (node.op === 'files' && readsStoredResult(node)) return false
  if (node.op === 'files')
    return node.files.some(({ path }) => OF_SESSION.test(path)) || OF_SESSION.test(node.path)
  return node.op === 'textFile' && OF_SESSION.test(node.path)
}

/** Local paths, and the directories that belong to a client's session. */
const OF_SESSION = /(?:^|,)(?:file:|\/\.sessions\/|\/\.checkpoints\/)/
