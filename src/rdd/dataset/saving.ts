import { invalid } from '../lineage/arguments.ts'
import { freeze } from '../lineage/freeze.ts'
import { foldInOrder, partials, resultPartitions } from '../lineage/requester.ts'
import { savedLineage, type PackedOptions, type Sink } from '../lineage/saved-lineage.ts'
import type { JobLabels, OutputPart } from '../plan/job-runner.ts'
import type { Dataset } from './dataset.ts'
import type { ActionOptions } from './run.ts'

/** How a directory is written, whether or not somebody waits for it. */
export interface OutputOptions {
  /** What is there goes to the trash in the moment when the new one appears. @default false: ALREADY_EXISTS before anything runs */
  overwrite?: boolean
  /** Copies of what is written, 1–16. @default the mesh's, 3 */
  replication?: number
}

export interface SaveOptions extends ActionOptions, OutputOptions {}

export interface PackedSaveOptions extends SaveOptions, PackedOptions {}

/**
 * Fails a save before anything runs.
 * @throws ALREADY_EXISTS; PLAN_INVALID for a path of this machine: parts are written by peers, wherever these are.
 */
export async function checkOutput(
  { environment }: Dataset,
  path: string,
  operator: string,
  { overwrite = false, signal }: SaveOptions,
): Promise<void> {
  if (/^file:/i.test(path)) {
    throw invalid(
      `${operator}(): a dataset is saved in the mesh, not to ${path}: save it to a path such as /out, and copy that to this machine ` +
        `with mesh.fs.downloadTree('/out', 'out') or \`shoal fs get /out out/\``,
    )
  }
  if (!overwrite) await environment.files.checkOutput(path, { signal })
}

/**
 * Writes a mesh directory: one part file (`part-00000…`) for each partition and an empty `_SUCCESS`. All of it appears at once when the job
 * is done, and nothing of it when the job fails, whoever dies meanwhile.
 */
export async function save(
  dataset: Dataset,
  path: string,
  sink: Sink,
  options: SaveOptions = {},
): Promise<void> {
  const labels = dataset.environment.runner.labels(options)
  await checkOutput(dataset, path, sink.name, options)
  await writeParts(dataset, path, sink, options, labels)
}

/** @param isCounted An earlier job has added these rows to accumulators, so a partition that is recomputed adds nothing. */
export async function writeParts(
  dataset: Dataset,
  path: string,
  sink: Sink,
  options: SaveOptions,
  labels: JobLabels,
  isCounted = false,
): Promise<void> {
  const { overwrite = false, replication, signal, name = sink.name } = options
  const { files, runner } = dataset.environment
  const parts: OutputPart[] = []
  using _held = files.holdOutput?.(() => parts)
  const { lineage, action } = savedLineage(dataset.lineage, path, sink, replication)
  const plan = await freeze(lineage, action, dataset.environment, { ...options, labels })
  const results = partials(runner, plan, { name, signal, labels, ordered: false, isHelper: isCounted })
  await foldInOrder(results, resultPartitions(plan), rows => {
    for (const row of rows) parts.push(row as OutputPart)
  })
  await files.commitOutput(path, parts, { signal, suffix: sink.suffix, overwrite })
}
