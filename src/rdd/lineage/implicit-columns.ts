import { folderColumns } from '../io/formats/folder-columns.ts'
import { ancestry, parentsOf, type Lineage } from './lineage.ts'

/**
 * A source adds the columns of folders unless it is told not to. Such a column is *implicit* if no option has asked for
 * it. Functions see it like any other, but a write leaves it out if its columns are fixed and lack it.
 */

export function folderNames(files: readonly { path?: string }[]): string[] {
  return [...new Set(files.flatMap(({ path = '' }) => Object.keys(folderColumns(path))))]
}

/** The implicit columns of all sources of a lineage, as far as their files have been listed. */
export function implicitColumns(lineage: Lineage): string[] {
  return [...new Set(sourcesAndSteps(lineage).flatMap(({ marks }) => marks.implicitColumns ?? []))]
}

/** Whether a source may add some once its files are listed. */
export function hasUnlistedSource(lineage: Lineage): boolean {
  return sourcesAndSteps(lineage).some(
    ({ hasImplicitFolders, marks }) =>
      hasImplicitFolders === true && (marks.files ?? marks.splits) === undefined,
  )
}

function sourcesAndSteps(lineage: Lineage): Lineage[] {
  return ancestry(lineage, each => [
    ...parentsOf(each),
    ...(each.marks.made ? [each.marks.made.lineage] : []),
  ])
}
