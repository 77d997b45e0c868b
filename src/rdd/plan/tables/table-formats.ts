import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../ports/job-runner.ts'

/** Recognizes tables that store data files beside metadata which says which of their rows are current. */

export type Lister = Pick<FileResolver, 'namesIn'>

export interface FoundTable {
  /** Its directory, without a final slash. The mesh's root is ''. */
  root: string
  format: (typeof FORMATS)[number]['format']
  /** The name of the folder with its metadata. */
  folder: string
  /** That folder may not be listed. */
  isDenied?: boolean
}

/** `v3.metadata.json` or `00003-‹uuid›.metadata.json`. The files of other programs have no version or id before that ending. */
const ICEBERG_METADATA = /^(?:v?\d+|[\da-f]+(?:-[\da-f]+){4,})(?:\.gz)?\.metadata\.json(?:\.gz)?$/

/** A table has a `file` among the first `namesMax` names of its `folder`. */
const FORMATS = [
  { format: 'Delta', folder: '_delta_log', file: /^/, namesMax: 1 },
  { format: 'Hudi', folder: '.hoodie', file: /^/, namesMax: 1 },
  // Manifests may sort before the first metadata file.
  { format: 'Iceberg', folder: 'metadata', file: ICEBERG_METADATA, namesMax: 10_000 },
] as const

/** One listing of this length rules out all formats in most directories. In others, each folder is looked up. */
export const LISTED_MAX = 32

/** The table whose directory this is. */
export async function tableAt(
  root: string,
  lister: Lister,
  { signal }: AbortOptions,
): Promise<FoundTable | undefined> {
  const entries = (await lister.namesIn?.(root || '/', LISTED_MAX, { signal })) ?? []
  // S3 sorts a folder by its name with a slash.
  const possible = FORMATS.filter(
    ({ folder }) => entries.includes(folder) || (entries[LISTED_MAX - 1] ?? '\uffff') < `${folder}/`,
  )
  const checks = possible.map(async ({ format, folder, file, namesMax }) => {
    const names = (await lister.namesIn?.(`${root}/${folder}`, namesMax, { signal })) ?? []
    if (names.some(name => file.test(name))) return [{ root, format, folder }]
    // S3 shows a folder only if there are objects in it, so listing them was denied.
    const isDenied = names.length === 0 && root.startsWith('s3://') && entries.includes(folder)
    return isDenied && format === 'Delta' ? [{ root, format, folder, isDenied }] : []
  })
  return (await Promise.all(checks)).flat()[0]
}

export function isMetadataFolder(name: string): boolean {
  return FORMATS.some(({ folder }) => folder === name)
}

/** The table whose metadata this file is, judging by its path. */
export function tableOfMetadata(path: string): FoundTable | undefined {
  for (const { format, folder, file } of FORMATS) {
    const at = path.lastIndexOf(`/${folder}/`)
    if (at >= 0 && file.test(path.slice(at + folder.length + 2)))
      return { root: path.slice(0, at), format, folder }
  }
  return undefined
}

/** Whether a table may keep rows at this path in its directory. Partition columns may begin with an underscore. */
export function mayHoldRows({ root, folder }: FoundTable, path: string): boolean {
  const [name = ''] = path.slice(root.length + 1).split('/', 1)
  return name !== folder && !/^[._][^=]*$/.test(name)
}

/** Whether a file is named like the data files of tables. Trino gives them no extension. */
export function mayBeDataFile(path: string): boolean {
  return /\.parquet$|\/[^./]+$/i.test(path)
}

/** The directories above a path, the topmost first: '' in the mesh, `file://` or `s3://BUCKET`. */
export function directoriesAbove(path: string): string[] {
  const names = path.split('/')
  const directories = names.slice(1).map((_, index) => names.slice(0, index + 1).join('/'))
  return path.startsWith('/') ? directories : directories.slice(2)
}

/** "the Delta table /lake/orders" */
export function describeTable({ format, root }: FoundTable): string {
  return `the ${format} table ${root || '/'}`
}
