import { posix } from 'node:path'
import { badContent } from '../../../base/content/bad-content.ts'
import { SPREADSHEET_ADVICE } from '../../../base/content/office-files.ts'
import { withoutPrefix, type Archive, type XmlVisitor } from './archive.ts'
import { numberStyle, type DateSystem, type NumberStyle } from './cells.ts'
import { tooLarge, WORKBOOK_LIMITS } from './limits.ts'

/** The parts of a workbook that all of its sheets share (ECMA-376 part 1, chapter 18). */

export interface SheetEntry {
  name: string
  part: string
  isHidden: boolean
}

export interface Workbook {
  archive: Archive
  /** Without chart sheets. */
  sheets: SheetEntry[]
  system: DateSystem
  /** Its writer asks for all formulas to be computed on opening, so it may not have computed them. */
  isStale: boolean
  stringsPart: string | undefined
  stylesPart: string | undefined
}

/** Bounds the lists of sheets, relationships and styles. Excel allows 65,490 styles. */
const LIST_MAX = 1_000_000

/** @throws BAD_CONTENT for an archive that is not a workbook */
export async function openWorkbook(archive: Archive): Promise<Workbook> {
  const main = (await relationshipsOf(archive, '')).find(({ type }) => type === 'officeDocument')?.part
  if (main === undefined && archive.has('content.xml')) throw badContent(archive.path, SPREADSHEET_ADVICE.ods)
  if (main === undefined)
    throw badContent(
      archive.path,
      'it is a ZIP archive, not a workbook: extract it and store the files in it',
    )
  if (main.endsWith('.bin'))
    throw badContent(
      archive.path,
      'it is an .xlsb workbook, which Shoal does not read: save it as .xlsx or as CSV',
    )
  const related = await relationshipsOf(archive, main)
  const sheetParts = new Map(
    related.filter(({ type }) => type === 'worksheet').map(({ id, part }) => [id, part]),
  )
  const partOf = (wanted: string): string | undefined =>
    related.find(({ type, part }) => type === wanted && archive.has(part))?.part
  const workbook: Workbook = {
    archive,
    sheets: [],
    system: 1900,
    isStale: false,
    stringsPart: partOf('sharedStrings'),
    stylesPart: partOf('styles'),
  }
  await archive.parse(main, {
    open(element, attributes) {
      if (element === 'workbookPr' && isTrue(attributes['date1904'])) workbook.system = 1904
      if (element === 'calcPr') workbook.isStale = isTrue(attributes['fullCalcOnLoad'])
      if (element !== 'sheet') return
      const { name = '', state = 'visible' } = attributes
      const id = Object.entries(attributes).find(([key]) => withoutPrefix(key) === 'id')?.[1]
      const part = sheetParts.get(id ?? '')
      if (part !== undefined)
        append(archive, workbook.sheets, { name: unescaped(name), part, isHidden: state !== 'visible' })
    },
  })
  if (workbook.sheets.length === 0)
    throw badContent(
      archive.path,
      'it is an Office document without worksheets: save the table as .xlsx or as CSV',
    )
  return workbook
}

/** @param source A part, or '' for the archive itself. */
async function relationshipsOf(
  archive: Archive,
  source: string,
): Promise<{ id: string; type: string; part: string }[]> {
  const folder = posix.dirname(source)
  const list = posix.join(folder, '_rels', `${posix.basename(source)}.rels`)
  const found: { id: string; type: string; part: string }[] = []
  if (!archive.has(list)) return found
  await archive.parse(list, {
    open(element, { Id: id = '', Type: type = '', Target: target = '' }) {
      if (element !== 'Relationship') return
      const part = posix.resolve('/', folder, target.replaceAll('\\', '/')).slice(1)
      append(archive, found, { id, type: posix.basename(type), part })
    },
  })
  return found
}

/** @returns how each style of cells, by its index, shows a number */
export async function readStyles({ archive, stylesPart }: Workbook): Promise<(index: number) => NumberStyle> {
  const patterns: [number, string][] = []
  const formatIds: number[] = []
  let list = ''
  if (stylesPart !== undefined)
    await archive.parse(stylesPart, {
      open(element, { numFmtId = '0', formatCode = '' }) {
        // Named styles and conditional formats have elements of the same names.
        if (element === 'numFmts' || element === 'cellXfs') list = element
        if (element === 'numFmt' && list === 'numFmts')
          append(archive, patterns, [Number(numFmtId), formatCode])
        if (element === 'xf' && list === 'cellXfs') append(archive, formatIds, Number(numFmtId))
      },
      close(element) {
        if (element === list) list = ''
      },
    })
  const patternOf = new Map(patterns)
  const styles = new Map<number, NumberStyle>()
  return index => {
    const id = formatIds[index] ?? 0
    if (!styles.has(id)) styles.set(id, numberStyle(id, patternOf.get(id)))
    return styles.get(id)!
  }
}

export async function readSharedStrings({ archive, stringsPart }: Workbook): Promise<string[]> {
  const strings: string[] = []
  const item = new StringItem()
  if (stringsPart !== undefined)
    await archive.parse(stringsPart, {
      open: element => item.open(element),
      text: text => item.text(text),
      close(element) {
        item.close(element)
        if (element === 'si') append(archive, strings, item.take(), 2 * WORKBOOK_LIMITS.cells)
      },
    })
  return strings
}

/** Collects a shared or inline string: the runs of rich text, without the phonetic guides of East Asian text. */
export class StringItem implements XmlVisitor {
  #text = ''
  #isInText = false
  #isInGuide = false

  open(element: string): void {
    if (element === 'rPh') this.#isInGuide = true
    this.#isInText = element === 't' && !this.#isInGuide
  }

  text(text: string): void {
    if (this.#isInText) this.#text += text
  }

  close(element: string): void {
    if (element === 'rPh') this.#isInGuide = false
    this.#isInText = false
  }

  take(): string {
    const text = unescaped(this.#text)
    this.#text = ''
    return text
  }
}

/** Characters that XML cannot hold are written as `_x000D_`. */
export function unescaped(text: string): string {
  if (!text.includes('_x')) return text
  return text
    .replaceAll(/_x([\dA-Fa-f]{4})_/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)))
    .toWellFormed()
}

export function isTrue(text: string | undefined): boolean {
  return text === '1' || text?.toLowerCase() === 'true'
}

export function append<Item>({ path }: Archive, list: Item[], item: Item, max = LIST_MAX): void {
  if (list.push(item) > max) throw tooLarge(path, `a list in it has more than ${max} items`)
}
