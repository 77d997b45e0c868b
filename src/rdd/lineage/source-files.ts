import { ShoalError } from '../../base/errors.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { undividedBlocks, type FoundFile } from '../plan/inputs/file-layout.ts'
import { groupSmallParts } from '../plan/inputs/group-small-parts.ts'
import { joinedSplits } from '../plan/inputs/text-splits.ts'
import type { FileResolver } from '../plan/ports/job-runner.ts'
import type { TextSplit, TolerantText } from '../plan/plan.ts'
import { shownPath } from '../plan/remote-access.ts'
import { folderNames } from './implicit-columns.ts'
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
  if (source.hasImplicitFolders === true) marks.implicitColumns ??= folderNames(found)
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
    if (source.hasImplicitFolders === true) marks.implicitColumns ??= folderNames(found.files)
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

/** The options of a resolved text source, if it parses JSON itself because its files lie in partition folders. */
export function jsonInFolders(source: Lineage): TolerantText['json'] {
  return source.op === 'textFile' && source.marks.implicitColumns?.length ? source.jsonInFolders : undefined
}
