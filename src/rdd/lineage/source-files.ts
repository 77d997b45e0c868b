import { ShoalError } from '../../base/errors.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { folderColumns } from '../io/formats/folder-columns.ts'
import { undividedBlocks, type FoundFile } from '../plan/inputs/file-layout.ts'
import { groupSmallParts } from '../plan/inputs/group-small-parts.ts'
import { joinedSplits } from '../plan/inputs/text-splits.ts'
import type { FileResolver } from '../plan/job-runner.ts'
import type { TextSplit } from '../plan/plan.ts'
import { shownPath } from '../plan/remote-access.ts'
import type { Lineage } from './lineage.ts'
import { SkippedFiles, warningOfSkipped } from '../plan/inputs/skipped-files.ts'

/**
 * Resolves the paths of a source when `freeze` first meets it. The result stays in the RDD's marks, so all its actions
 * read the same version of the files. If two actions resolve concurrently, the first result wins.
 */

const PATH_START = /^(?:[/{]|\w+:)/
const PATH_ERRORS: readonly string[] = ['NOT_FOUND', 'INVALID_PATH', 'LOCAL_FILE']

interface SourceEnvironment {
  files: FileResolver
  onWarning: (text: string) => void
}

/** The splits of a text source, one for each partition. */
export async function resolvedSplits(
  source: Lineage & { op: 'textFile' },
  environment: SourceEnvironment,
  { signal }: AbortOptions,
): Promise<TextSplit[]> {
  const { paths, minPartitions, isWhole = false, marks } = source
  if (marks.splits !== undefined) return marks.splits
  const found = await warningOfSkipped(
    skip => environment.files.resolveText(paths, minPartitions, { ...skip, signal, isWhole }),
    environment.onWarning,
  ).catch(adviseOnCommas(source))
  warnOfFolderColumns(source, found, environment)
  marks.splits ??= groupSmallParts(found, ({ start, end }) => end - start, minPartitions).map(joinedSplits)
  return marks.splits
}

/** The files of any other source. What else its `find` returns, such as a table's reader, also goes into the marks. */
export async function resolvedFiles(
  source: Lineage & { op: 'files' },
  environment: SourceEnvironment,
  { signal }: AbortOptions,
): Promise<readonly FoundFile[]> {
  const { paths, layout, marks } = source
  if (marks.files !== undefined) return marks.files
  const cut = layout.by === 'block' ? layout.cuts[0] : undefined
  const how = { signal, undividedBlocks: undividedBlocks(layout), ...(cut && { cut }) }
  const skipped = new SkippedFiles(environment.onWarning)
  const resolve = (): Promise<FoundFile[]> =>
    skipped
      .search(skip => environment.files.resolveFiles(paths, { ...how, ...skip }))
      .catch(adviseOnCommas(source))
  const found = (await source.find?.(resolve, { signal })) ?? { files: await resolve() }
  if (found.table === undefined) {
    skipped.warn()
    warnOfFolderColumns(source, found.files, environment)
  }
  if (marks.files === undefined) Object.assign(marks, found)
  return marks.files ?? found.files
}

/** The fields that name a source's paths in a plan, without credentials. `paths` is needed only if one has a comma. */
export function pathFields(given: readonly string[]): { path: string; paths?: string[] } {
  const paths = given.map(shownPath)
  return { path: paths.join(','), ...(paths.some(path => path.includes(',')) && { paths }) }
}

/** A rejection handler for a string that was split within a name, as in '/Sales, Europe'. */
function adviseOnCommas({
  paths,
  hasPathList,
}: Lineage & { paths: readonly string[] }): (cause: unknown) => never {
  return cause => {
    const isCut = hasPathList === false && paths.slice(1).some(path => !PATH_START.test(path))
    if (!isCut || !(cause instanceof ShoalError) || !PATH_ERRORS.includes(cause.code)) throw cause
    const whole = JSON.stringify([pathFields(paths).path])
    const advice = `a comma separates paths; if it is part of a name, pass an array: ${whole}`
    throw new ShoalError(cause.code, cause.details, `${cause.message}; ${advice}`, { cause })
  }
}

/** A column that the source's own path names is no surprise. A list may hold paths that the programmer has never seen. */
function warnOfFolderColumns(
  source: Lineage & { paths: readonly string[] },
  files: readonly { path?: string }[],
  environment: SourceEnvironment,
): void {
  if (source.omitsFolderColumns !== true) return
  const all = new Set(files.flatMap(({ path = '' }) => Object.keys(folderColumns(path))))
  const written = source.hasPathList === true ? [] : source.paths
  const omitted = [...all].filter(name => !written.some(path => path.includes(`${name}=`)))
  if (omitted.length === 0) return
  environment.onWarning(
    `${source.label}() omits the partition columns in folder names: "${omitted.join('", "')}". ` +
      'Pass { folderColumns: true } to read them, or false to omit them without this warning',
  )
}
