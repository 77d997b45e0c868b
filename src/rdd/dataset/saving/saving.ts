import { hasCode } from '../../../base/errors.ts'
import { SAVE_MODES, type SaveMode } from '../../../base/paths/output-layout.ts'
import { invalid } from '../../lineage/arguments.ts'
import { freeze } from '../../lineage/freeze.ts'
import { foldInOrder, partials, resultPartitions } from '../../lineage/requester.ts'
import {
  savedLineage,
  type ModeOptions,
  type CompressionOptions,
  type Sink,
} from '../../lineage/saved-lineage.ts'
import type { JobLabels } from '../../plan/ports/job-runner.ts'
import type { PlanNode } from '../../plan/plan.ts'
import { isRemotePath } from '../../plan/remote-access.ts'
import { checkPlainAppend, fittedToFolders } from './appending.ts'
import type { Dataset } from '../dataset.ts'
import type { ActionOptions } from '../run.ts'

/**
 * Every save to the mesh takes three steps. It creates a staging directory. Each task stores its part there, and the
 * first attempt to finish wins. One log entry, `merge-output`, then moves all files to the path.
 */

/** Options of both attached and detached saves. */
export interface OutputOptions extends ModeOptions {
  /** The same as `mode: 'overwrite'`. @default false */
  overwrite?: boolean
  /**
   * The replication factor of the files, from 1 to 16. The peer that writes a file stores a replica of its first
   * block.
   * @default 3
   */
  replication?: number
}

/** What `saveAsBinaryFiles` writes. A string is written as UTF-8. */
export type FileContent = ArrayBufferView | ArrayBuffer | string

/** Options of all actions that save files. */
export interface SaveOptions extends ActionOptions, OutputOptions {}

/** Options of the actions that save text, JSON lines, CSV or object files. */
export interface CompressedSaveOptions extends SaveOptions, CompressionOptions {}

/** @param more Modes that only this operator has. @throws PLAN_INVALID */
export function modeOf<More extends string = never>(
  operator: string,
  { mode, overwrite }: { mode?: SaveMode | NoInfer<More>; overwrite?: boolean },
  more: readonly More[] = [],
): SaveMode | More {
  const modes = [...SAVE_MODES, ...more]
  if (mode === undefined) return overwrite ? 'overwrite' : 'errorIfExists'
  if (!modes.includes(mode))
    throw invalid(`${operator}(): mode is one of ${modes.join(', ')}, not ${JSON.stringify(mode)}`)
  if (overwrite !== undefined && overwrite !== (mode === 'overwrite'))
    throw invalid(`${operator}(): mode: '${mode}' contradicts overwrite: ${overwrite}; pass only mode`)
  return mode
}

/**
 * Fails a save before anything runs.
 * @returns false when there is nothing to do: the path exists, and the mode is 'ignore'
 * @throws ALREADY_EXISTS; PLAN_INVALID for a path of this machine: parts are written by peers, wherever these are.
 */
export async function checkOutput(
  { environment }: Dataset,
  path: string,
  { name: operator, layout }: Sink,
  options: SaveOptions,
): Promise<boolean> {
  const { files } = environment
  const { signal } = options
  const mode = modeOf(operator, options)
  if (/^file:/i.test(path)) {
    throw invalid(
      `${operator}(): a dataset is saved in the mesh, not to ${path}: save it to a path such as /out, and copy that to this machine ` +
        `with mesh.fs.downloadTree('/out', 'out') or \`shoal fs get /out out/\``,
    )
  }
  if (mode === 'append') {
    await files.checkSparesTables({ path, mode }, { signal })
    await files.checkOutput(path, { signal, append: layout })
    if (layout.format === 'plain')
      await checkPlainAppend(files, path, operator === 'saveAsObjectFile', { signal })
    return true
  }
  // In the mesh, tasks write to a staging directory, so none of them would notice an invalid path.
  try {
    if (mode !== 'overwrite' || !isRemotePath(path)) await files.checkOutput(path, { signal })
  } catch (error) {
    if (mode === 'errorIfExists' || !hasCode(error, 'ALREADY_EXISTS')) throw error
    if (mode === 'ignore') return false
  }
  await files.checkSparesTables({ path, mode }, { signal })
  return true
}

/**
 * Writes a mesh directory with the sink's files and an empty `_SUCCESS`. The commit is atomic, even if peers die: a
 * failed job leaves nothing visible.
 */
export async function save(
  dataset: Dataset,
  path: string,
  sink: Sink,
  options: SaveOptions = {},
  labels: JobLabels = dataset.environment.runner.labels(options),
): Promise<void> {
  labels.output = path
  await writeParts(dataset, path, sink, options, {
    labels,
    isDue: () => checkOutput(dataset, path, sink, options),
  })
}

interface SaveJob {
  labels: JobLabels
  /** An earlier job has added these rows to accumulators, so a partition that is recomputed adds nothing. */
  isCounted?: boolean
  /** Says whether there is anything to do. It runs while the staging directory is created, which saves round trips. */
  isDue?: () => Promise<boolean>
}

/** @returns the nodes of the job's plan; none for a save to S3 */
export async function writeParts(
  dataset: Dataset,
  path: string,
  given: Sink,
  options: SaveOptions,
  { labels, isCounted = false, isDue = async () => true }: SaveJob,
): Promise<PlanNode[]> {
  const { environment } = dataset
  const sink = await fittedToFolders(environment.files, path, given, options)
  const { replication, signal, name = sink.name } = options
  const mode = modeOf(sink.name, options)
  if (isRemotePath(path)) {
    if (!(await isDue())) return []
    const { saveToS3 } = await import('./s3-saving.ts')
    const running = { ...options, name, labels, isHelper: isCounted }
    await saveToS3(dataset, { path, mode, sink }, running)
    return []
  }
  const checked = isDue()
  // It is awaited below.
  checked.catch(() => undefined)
  using staged = await environment.files.stageOutput({ signal })
  if (!(await checked)) return []
  const { lineage, action } = savedLineage(dataset.lineage, staged.directory, sink, {
    replication,
    suffix: sink.suffix,
  })
  const plan = await freeze(lineage, action, environment, { ...options, labels })
  const parts = resultPartitions(plan)
  const results = partials(environment.runner, plan, {
    name,
    signal,
    labels,
    ordered: false,
    isHelper: isCounted,
  })
  // A task's result only confirms that its part is stored.
  await foldInOrder(results, parts, () => {})
  await staged.merge(path, parts.length, { mode, ...sink.layout, sparesTables: true }, { signal })
  return plan.nodes
}
