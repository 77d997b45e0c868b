import { invalid } from '../lineage/arguments.ts'
import { foldInOrder, resultPartitions } from '../lineage/requester.ts'
import { savedLineage, type PackedOptions, type Sink } from '../lineage/saved-lineage.ts'
import type { OutputPart } from '../plan/job-runner.ts'
import { derived, type Dataset } from './dataset.ts'
import { withColumns } from './saved-columns.ts'
import { frozen, partialRows, type ActionOptions } from './run.ts'

/** How a directory is written, whether or not somebody waits for it. */
export interface OutputOptions {
  /** What is there goes to the trash in the moment when the new one appears. @default false: ALREADY_EXISTS before anything runs */
  overwrite?: boolean
  /** Copies of what is written, 1–16. @default the mesh's, 3 */
  replication?: number
}

export interface SaveOptions extends ActionOptions, OutputOptions {}

export interface PackedSaveOptions extends SaveOptions, PackedOptions {}

/** @throws PLAN_INVALID for a path of this machine: parts are written by peers, wherever these are. */
export function checkSavePath(operator: string, path: string): void {
  if (!/^file:/i.test(path)) return
  throw invalid(
    `${operator}(): a dataset is saved in the mesh, not to ${path}: save it to a path such as /out, and copy that to this machine ` +
      `with mesh.fs.downloadTree('/out', 'out') or \`shoal fs get /out out/\``,
  )
}

/**
 * Writes a mesh directory: one part file (`part-00000…`) for each partition and an empty `_SUCCESS`. All of it appears at once when the job
 * is done, and nothing of it when the job fails, whoever dies meanwhile.
 */
export async function save(
  dataset: Dataset,
  path: string,
  wanted: Sink,
  options: SaveOptions = {},
): Promise<void> {
  const { overwrite = false, replication, signal } = options
  const { files, runner } = dataset.environment
  checkSavePath(wanted.name, path)
  const labels = runner.labels(options)
  if (!overwrite) await files.checkOutput(path, { signal })
  const sink = await withColumns(dataset, wanted, { signal, labels })
  const parts: OutputPart[] = []
  using _held = files.holdOutput?.(() => parts)
  const { lineage, action } = savedLineage(dataset.lineage, path, sink, replication)
  const plan = await frozen(derived(dataset, lineage), action, options, labels)
  await foldInOrder(partialRows(dataset, plan, sink.name, options), resultPartitions(plan), rows => {
    for (const row of rows) parts.push(row as OutputPart)
  })
  await files.commitOutput(path, parts, { signal, suffix: sink.suffix, overwrite })
}
