import { AsyncLocalStorage } from 'node:async_hooks'
import { JOBS } from '../config.ts'
import type { Plan, PlanNode } from '../plan/plan.ts'
import { cut } from '../plan/traces/query-trace.ts'
import { shownPath } from '../plan/remote-access.ts'
import type { JobBatch, JobSubject } from '../plan/schema/job-subject.ts'

const running = new AsyncLocalStorage<BatchJobs>()
const open = new Set<BatchJobs>()
const reads = new AsyncLocalStorage<Set<string>>()

/**
 * Claims the jobs of a stream's batch until it is disposed of. A generator cannot give a context to the loop that
 * consumes it, so a job of the loop's body is recognized by its `txn`, which leads to `run`, or by a path.
 */
export class BatchJobs implements Disposable {
  readonly batch: JobBatch
  readonly paths: Set<string>

  constructor(batch: JobBatch, paths: Iterable<string>) {
    this.batch = batch
    this.paths = new Set(paths)
    open.add(this)
  }

  /** All jobs that the call starts belong to the batch. */
  run<T>(call: () => T): T {
    return running.run(this, call)
  }

  [Symbol.dispose](): void {
    open.delete(this)
  }
}

/** Call while a batch is being opened. The jobs that read these paths belong to it too. */
export function addBatchPaths(paths: readonly string[]): void {
  for (const path of paths) running.getStore()?.paths.add(path)
}

/** Adds the paths that the call's jobs read to `paths`. A table counts only if they do not read its latest version. */
export function recordingReads<T>(paths: Set<string>, call: () => T): T {
  return reads.run(paths, call)
}

/** For files that are read without a job that names them. */
export function recordReads(paths: readonly string[]): void {
  for (const path of paths) reads.getStore()?.add(shownPath(path))
}

/** @param output The path that the job saves to. */
export function subjectOf({ nodes }: Pick<Plan, 'nodes'>, output: string | undefined): JobSubject {
  if (reads.getStore() !== undefined) recordReads(nodes.flatMap(recordedPathsOf))
  const inputs = nodes.flatMap(pathsOf)
  const all = output === undefined ? inputs : [output, ...inputs]
  const paths = listedPaths(all)
  const { batch } = running.getStore() ?? onlyBatchOf(all) ?? {}
  return { ...(paths.length > 0 && { paths }), ...(batch && { batch }) }
}

/** Two loops may read the same files. */
function onlyBatchOf(paths: readonly string[]): BatchJobs | undefined {
  const [only, other] = open.values().filter(batch => paths.some(path => batch.paths.has(path)))
  return other === undefined ? only : undefined
}

/** Leaves out secrets and Shoal's own files. A directory stands for its files if they are too many. */
export function listedPaths(all: readonly string[]): string[] {
  const paths = [...new Set(all.filter(path => !path.startsWith('/.')).map(shownPath))]
  const byDirectory = Map.groupBy(paths, path => path.slice(0, path.lastIndexOf('/') + 1))
  const listed = [...byDirectory].flatMap(([directory, own]) =>
    own.length > JOBS.pathsMax ? directory : own,
  )
  return listed.slice(0, JOBS.pathsMax).map(path => cut(path, JOBS.pathChars))
}

function recordedPathsOf(node: PlanNode): readonly string[] {
  if (node.op !== 'fragment') return node.op === 'files' && node.table?.isLatest === true ? [] : pathsOf(node)
  return node.fragment.inputs.flatMap(({ source }) => {
    if (source.kind !== 'files') return []
    const { table, paths = [], files } = source.scan
    if (table !== undefined) return table.isLatest ? [] : table.path
    return [...paths, ...files.map(({ path }) => path)]
  })
}

function pathsOf(node: PlanNode): readonly string[] {
  if (node.op === 'textFile' || node.op === 'files') return node.paths ?? node.path.split(',')
  if (node.op !== 'fragment') return []
  return node.fragment.inputs.flatMap(({ source }) => {
    if (source.kind !== 'files') return []
    const { table, paths, files } = source.scan
    return table?.path ?? paths ?? files.slice(0, 1).map(({ path }) => path)
  })
}
