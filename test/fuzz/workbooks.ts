import { badContent } from '../../src/base/content/bad-content.ts'
import { below, pick, type Random } from '../../src/base/random.ts'
import { Archive } from '../../src/sql/sources/workbook/archive.ts'
import { ColumnValues } from '../../src/sql/sources/workbook/column-types.ts'
import { readGrid } from '../../src/sql/sources/workbook/sheet-grid.ts'
import { sheetTable } from '../../src/sql/sources/workbook/sheet-table.ts'
import type { WorkbookOptions } from '../../src/sql/sources/workbook/workbook-options.ts'
import { openWorkbook } from '../../src/sql/sources/workbook/workbook.ts'
import { formatted, raw, workbookParts, zip } from '../support/sql/workbooks.ts'
import { damaged } from './fuzz-input.ts'
import { acceptsOrRefuses, type FuzzTarget } from './target.ts'

const PARTS = workbookParts(
  [
    {
      rows: [
        ['name', 'day', 'time', 'amount', 'code'],
        [raw('s', '<v>0</v>'), formatted(45_741, 14), formatted(0.5, 21), 1.5, formatted(7, '00000')],
        [
          raw('e', '<v>#N/A</v>'),
          raw('d', '<v>2025-01-31</v>'),
          formatted(2, '[h]:mm'),
          true,
          raw('str', '<f>A1</f>'),
        ],
      ],
      merges: ['A2:A3'],
    },
    { xml: '<row r="2"><c r="B2" s="2"><v>45741.5</v></c><c r="C2"><v>1</v></c></row>', state: 'hidden' },
  ],
  { settings: '<workbookPr date1904="0"/>', strings: ['<r><t>a_x000D_b</t></r>'] },
)

const STRANGE = [
  '',
  '-1',
  '0',
  '1.5',
  '60',
  '1e308',
  '1e999',
  'NaN',
  '9'.repeat(20),
  'A0',
  'XFD1048576',
  'A1:XFD1048576',
  'C3:A1',
  's',
  'd',
  '../..',
  '%',
  '&#0;',
  '__proto__',
]
/** The value of an attribute, or the text of an element. */
const VALUE = /(?<==")[^"]*|(?<=>)[^<]+/g

/** Damages the archive, the XML of a part, or values in well-formed XML. */
function mutated(random: Random): Uint8Array {
  const kind = below(random, 6)
  if (kind === 0) return damaged(random, zip(PARTS))
  const names = Object.keys(PARTS)
  const name = pick(random, below(random, 2) === 0 ? names : names.slice(-2))!
  const xml =
    kind === 1
      ? Buffer.from(damaged(random, Buffer.from(PARTS[name]!))).toString()
      : PARTS[name]!.replaceAll(VALUE, value => (below(random, 10) === 0 ? pick(random, STRANGE)! : value))
  return zip({ ...PARTS, [name]: xml })
}

/** A mutated workbook gives a typed table for each sheet, or is rejected with an error about the file. */
export const workbooks: FuzzTarget = {
  name: 'workbooks',
  async play(random) {
    const [path, bytes, warn] = ['/t.xlsx', Buffer.from(mutated(random)), (): void => {}]
    const report = { warn, refusal: (reason: string) => badContent(path, reason) }
    const flag = (): boolean | undefined => pick(random, [undefined, true, false])
    const options: WorkbookOptions = {
      sheet: undefined,
      range: undefined,
      hasHeader: flag(),
      stopsAtEmpty: flag(),
      footerRows: pick(random, [undefined, 0, 2]),
      fillsMerged: flag(),
      isAllText: flag() ?? false,
      ignoresErrors: flag() ?? false,
    }
    await acceptsOrRefuses(path, ['BAD_CONTENT', 'SQL_REFUSED'], async () => {
      const workbook = await openWorkbook(await Archive.open(path, bytes, {}))
      for (const sheet of workbook.sheets) {
        const grid = await readGrid(workbook, sheet, undefined)
        const { columns = [], rows = [] } = sheetTable({ path, grid, options, ...report }) ?? {}
        for (const { name, column } of columns) {
          const values = new ColumnValues(name, options)
          for (const cell of rows.flatMap(row => grid.get(row, column) ?? []))
            values.add(cell, path, () => 'A1', report)
          values.type()
        }
      }
    })
  },
}
