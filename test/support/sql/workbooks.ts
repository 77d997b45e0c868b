import { crc32, deflateRawSync } from 'node:zlib'

/** Builds `.xlsx` files from raw XML, so that tests can create both typical and malformed workbooks. */

/** A value, or a `c` element without its reference. Strings are inline. */
export type TestCell = string | number | boolean | null | { attributes: string; content: string }

export interface TestSheet {
  name?: string
  state?: string
  rows?: TestCell[][]
  /** The content of `sheetData`, instead of rows. */
  xml?: string
  merges?: string[]
}

/** The style of a cell is the index of its format here, plus one. A number names a built-in format. */
const FORMATS = [
  14,
  22,
  21,
  '[h]:mm',
  'dd\\.mm\\.yyyy',
  '00000',
  '0.00 &quot;days&quot;',
  '0.00 USD',
  '[h]',
  'yyyy-mm-dd hh:mm:ss.000000',
  '00/00',
  '00000;;',
] as const

export function formatted(value: number | string, format: (typeof FORMATS)[number]): TestCell {
  return { attributes: `s="${FORMATS.indexOf(format) + 1}"`, content: `<v>${value}</v>` }
}

export function raw(type: string, content: string): TestCell {
  return { attributes: `t="${type}"`, content }
}

/**
 * @param settings XML to insert before the workbook's `sheets` element.
 * @param strings The content of each shared string.
 */
export function workbookParts(
  sheets: readonly TestSheet[],
  { settings = '', strings = [] }: { settings?: string; strings?: string[] } = {},
): Record<string, string> {
  const entries = sheets.map(
    ({ name, state = 'visible' }, at) =>
      `<sheet name="${name ?? `Sheet${at + 1}`}" state="${state}" r:id="s${at}"/>`,
  )
  const patterns = FORMATS.map((format, at) =>
    typeof format === 'string' ? `<numFmt numFmtId="${164 + at}" formatCode="${format}"/>` : '',
  )
  const styles = FORMATS.map(
    (format, at) => `<xf numFmtId="${typeof format === 'string' ? 164 + at : format}"/>`,
  )
  return {
    '_rels/.rels': relationships([['w', 'officeDocument', 'xl/workbook.xml']]),
    'xl/workbook.xml': `<workbook xmlns:r="r">${settings}<sheets>${entries.join('')}</sheets></workbook>`,
    'xl/_rels/workbook.xml.rels': relationships([
      ['t', 'styles', '/xl/styles.xml'],
      ['u', 'sharedStrings', 'strings.xml'],
      ...sheets.map((_, at) => [`s${at}`, 'worksheet', `sheet${at}.xml`]),
    ]),
    'xl/styles.xml':
      `<styleSheet><numFmts>${patterns.join('')}</numFmts><cellStyleXfs><xf numFmtId="14"/></cellStyleXfs>` +
      `<cellXfs><xf/>${styles.join('')}</cellXfs><dxfs><dxf><numFmt numFmtId="168" formatCode="0"/></dxf></dxfs></styleSheet>`,
    'xl/strings.xml': `<sst>${strings.map(item => `<si>${item}</si>`).join('')}</sst>`,
    ...Object.fromEntries(sheets.map((sheet, at) => [`xl/sheet${at}.xml`, sheetXml(sheet)])),
  }
}

export function workbook(...args: Parameters<typeof workbookParts>): Buffer {
  return zip(workbookParts(...args))
}

function relationships(all: readonly string[][]): string {
  const items = all.map(
    ([id, type, to]) => `<Relationship Id="${id}" Type="relationships/${type}" Target="${to}"/>`,
  )
  return `<Relationships>${items.join('')}</Relationships>`
}

function sheetXml({ rows = [], xml, merges = [] }: TestSheet): string {
  const data = xml ?? rows.map(row => `<row>${row.map(cellXml).join('')}</row>`).join('')
  const merged = merges.map(range => `<mergeCell ref="${range}"/>`).join('')
  return `<worksheet><sheetData>${data}</sheetData><mergeCells>${merged}</mergeCells></worksheet>`
}

function cellXml(cell: TestCell): string {
  if (cell === null) return '<c s="1"/>'
  if (typeof cell === 'object') return `<c ${cell.attributes}>${cell.content}</c>`
  if (typeof cell === 'string') return `<c t="inlineStr"><is><t>${cell}</t></is></c>`
  return `<c t="${typeof cell === 'boolean' ? 'b' : 'n'}"><v>${Number(cell)}</v></c>`
}

/** @param declared False sizes or checksums to record for some entries. */
export function zip(
  parts: Readonly<Record<string, string>>,
  declared: Readonly<Record<string, { bytes?: number; checksum?: number }>> = {},
): Buffer {
  const files: Buffer[] = []
  const directory: Buffer[] = []
  let offset = 0
  for (const [name, text] of Object.entries(parts)) {
    const packed = deflateRawSync(text)
    const { bytes = Buffer.byteLength(text), checksum = crc32(text) } = declared[name] ?? {}
    const common = Buffer.concat([
      u16(20, 0, 8, 0, 0),
      u32(checksum, packed.length, bytes),
      u16(name.length, 0),
    ])
    files.push(Buffer.concat([u32(0x04034b50), common, Buffer.from(name), packed]))
    directory.push(
      Buffer.concat([u32(0x02014b50), u16(20), common, u16(0, 0, 0), u32(0, offset), Buffer.from(name)]),
    )
    offset += files.at(-1)!.length
  }
  const listed = Buffer.concat(directory)
  const end = [u32(0x06054b50), u16(0, 0, files.length, files.length), u32(listed.length, offset), u16(0)]
  return Buffer.concat([...files, listed, ...end])
}

function u16(...numbers: number[]): Buffer {
  return Buffer.from(Uint16Array.from(numbers).buffer)
}

function u32(...numbers: number[]): Buffer {
  return Buffer.from(Uint32Array.from(numbers).buffer)
}
