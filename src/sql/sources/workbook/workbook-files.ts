import { createHash } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { LRUCache } from 'lru-cache'
import { badContent } from '../../../base/content/bad-content.ts'
import { OFFICE_HEAD_BYTES, spreadsheetOf } from '../../../base/content/office-files.ts'
import { detectCompression } from '../../../base/content/compression-formats.ts'
import { TABLE_OPTIONS } from '../files/reader-flags.ts'
import { sizeOf, type FoundFile } from '../../../rdd/plan/inputs/file-layout.ts'
import type { Scan } from '../../../rdd/plan/fragment.ts'
import type { ConversionContext, Converted } from './conversion.ts'
import { mebibytes, tooLarge, WORKBOOK_LIMITS } from './limits.ts'
import { workbookOptions } from './workbook-options.ts'

/** The format and reader options that a query specifies. Option values are SQL. */
interface Named<Format> {
  format?: Format | undefined
  options?: ReadonlyMap<string, string>
}

const SPREADSHEET_ENDING = /\.(?:xls[xmb]?|xlt[xm]|ods)$/i
const OTHER_ENDING = /\.(?:parquet|pq|[ct]sv|json|jsonl|ndjson|gz|zst)$/i
/** Excel puts such a file beside a workbook that is open. */
const LOCK_FILE = /[/:]~\$[^/]*$/
const CACHED_FILES_MAX = 10_000

/**
 * Converted files belong to the session, so each connection has its own cache. This type does not name `LRUCache`,
 * because the published declarations cannot import a bundled package.
 */
export interface WorkbookCache {
  get(key: string): Converted | undefined
  set(key: string, converted: Converted, options: { size: number }): void
  delete(key: string): void
}

/**
 * Replaces workbooks with Parquet files of the session, so that peers need no reader for them. Other files stay as they are.
 * @throws BAD_CONTENT, SQL_INVALID, SQL_REFUSED
 */
export async function withoutWorkbooks(
  found: FoundFile[],
  { format, options = new Map() }: Named<Scan['format'] | 'xlsx'>,
  context: ConversionContext & {
    connection: { workbooks: WorkbookCache | undefined }
    warn: (message: string) => void
  },
): Promise<Required<Named<Scan['format']>> & { found: FoundFile[] }> {
  if (format !== undefined && format !== 'xlsx') return { found, format, options }
  const unlocked = found.filter(({ path }) => !LOCK_FILE.test(path))
  const workbooks = unlocked.length > 0 ? unlocked : found
  const first = workbooks[0]!
  if (format === undefined) {
    if (!(await isSpreadsheet(first, context))) return { found, format, options }
    const odd = workbooks.find(({ path }) => path !== first.path && OTHER_ENDING.test(path))
    if (odd !== undefined)
      throw badContent(
        odd.path,
        `it has another format than ${first.path}: choose the files with a pattern, such as '*.xlsx'`,
      )
  }
  const own = await workbookOptions(options, context.database)
  checkSize(workbooks)
  const cache = (context.connection.workbooks ??= new LRUCache<string, Converted>({
    maxSize: CACHED_FILES_MAX,
  }))
  const versions = workbooks.map(({ path, fileId, blocks }) => [path, fileId, blocks])
  const key = createHash('sha256')
    .update(JSON.stringify([versions, own]))
    .digest('hex')
  let converted = cache.get(key)
  if (converted === undefined) {
    const { Conversion } = await import('./conversion.ts')
    converted = await new Conversion(own, context).run(workbooks)
    cache.set(key, converted, { size: Math.max(1, converted.files.length) })
    for (const { path } of workbooks) context.resolver.onDiscardCopies?.(path, () => cache.delete(key))
  }
  const { files, warnings } = converted
  for (const warning of warnings) context.warn(warning)
  const passed = new Map([...options].filter(([name]) => TABLE_OPTIONS.includes(name)))
  return { found: files, format: 'parquet', options: passed }
}

/**
 * Includes unsupported formats, for a specific error. The content decides, because programs export CSV and HTML as
 * `.xls`.
 */
async function isSpreadsheet(file: FoundFile, { resolver, signal }: ConversionContext): Promise<boolean> {
  if (OTHER_ENDING.test(file.path)) return false
  const isNamedSo = SPREADSHEET_ENDING.test(file.path)
  const headBytes = Math.min(OFFICE_HEAD_BYTES, sizeOf(file.blocks))
  if (headBytes === 0) return isNamedSo
  const head = await buffer(resolver.readStored(file, 0, headBytes, { signal }))
  if (spreadsheetOf(head) !== undefined) return true
  return isNamedSo && (detectCompression(head) === 'zip' || /^\s*<[!?a-z]/i.test(head.toString()))
}

function checkSize(workbooks: readonly FoundFile[]): void {
  const bytes = sizeOf(workbooks.flatMap(({ blocks }) => blocks))
  if (bytes <= WORKBOOK_LIMITS.storedBytes) return
  throw tooLarge(
    workbooks[0]!.path,
    `the workbooks of this table have ${mebibytes(bytes)}, and the limit is ${mebibytes(WORKBOOK_LIMITS.storedBytes)}`,
    'read fewer at a time, or save the sheets as CSV',
  )
}
