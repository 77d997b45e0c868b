/** The number of leading bytes needed to detect the format. */
export const OFFICE_HEAD_BYTES = 128

/** The container of `.xls` files, and of encrypted `.xlsx` files. */
const COMPOUND_FILE = '\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1'
/** The offset of the first entry's name in a ZIP archive. */
const FIRST_NAME_AT = 30

/** Detects a spreadsheet by its leading bytes. Other Office documents also match `xlsx` and `xls`. */
export function spreadsheetOf(head: Uint8Array): 'xlsx' | 'xls' | 'ods' | undefined {
  const text = Buffer.from(head.subarray(0, OFFICE_HEAD_BYTES)).toString('latin1')
  if (text.startsWith(COMPOUND_FILE)) return 'xls'
  if (!text.startsWith('PK\x03\x04')) return undefined
  const entry = text.slice(FIRST_NAME_AT)
  if (/^mimetype.*opendocument\.spreadsheet/s.test(entry)) return 'ods'
  return /^(?:\[Content_Types\]\.xml|_rels\/|docProps\/|xl\/)/.test(entry) ? 'xlsx' : undefined
}

/** Error messages for readers that do not support the spreadsheet format. */
export const SPREADSHEET_ADVICE = {
  xlsx: `it is an Excel workbook or another Office document: read a workbook with SQL, as in FROM read_xlsx('PATH'), or save the sheet as CSV`,
  xls: 'it is an .xls workbook or an encrypted Office document, which Shoal does not read: save it as .xlsx without a password, or as CSV',
  ods: 'it is an OpenDocument spreadsheet, which Shoal does not read: save it as .xlsx or as CSV',
} as const
