import type { Database } from '../../duckdb/database.ts'
import { flagsOf, TABLE_OPTIONS } from '../files/reader-flags.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { areaOf, type Area } from './areas.ts'

/** The options of `read_xlsx`. Where one is undefined, the sheet decides, with a warning if it is unclear. */
export interface WorkbookOptions {
  sheet: string | undefined
  range: Area | undefined
  hasHeader: boolean | undefined
  stopsAtEmpty: boolean | undefined
  /** How many rows to leave out at the end, apart from empty ones. */
  footerRows: number | undefined
  fillsMerged: boolean | undefined
  isAllText: boolean
  ignoresErrors: boolean
}

const OWN = [
  'sheet',
  'range',
  'header',
  'all_varchar',
  'stop_at_empty',
  'skip_footer',
  'ignore_errors',
  'empty_as_varchar',
  'fill_merged',
]

/** @param given As SQL. @throws SQL_INVALID */
export async function workbookOptions(
  given: ReadonlyMap<string, string>,
  database: Database,
): Promise<WorkbookOptions> {
  const values = new Map<string, string>()
  for (const [name, sql] of given) {
    if (TABLE_OPTIONS.includes(name)) continue
    if (!OWN.includes(name))
      throw sqlInvalid(`read_xlsx() has no option ${name}; it has ${[...OWN, ...TABLE_OPTIONS].join(', ')}`)
    values.set(name, (await database.rows<[string]>(`SELECT coalesce((${sql})::VARCHAR, 'NULL')`))[0]![0])
  }
  const flag = flagsOf(values)
  if (flag('empty_as_varchar') === false)
    throw sqlInvalid('empty_as_varchar is always true: a column without values is VARCHAR, so cast it')
  const named = values.get('range')
  const range = named === undefined ? undefined : areaOf(named)
  if (named !== undefined && range === undefined)
    throw sqlInvalid(
      `range names cells from top left to bottom right, as in 'A3:F100' or 'A3:F', not '${named}'`,
    )
  const footer = values.get('skip_footer')
  if (footer !== undefined && !/^\d+$/.test(footer))
    throw sqlInvalid(`skip_footer is a number of rows, not ${footer}`)
  return {
    sheet: values.get('sheet'),
    range,
    hasHeader: flag('header'),
    stopsAtEmpty: flag('stop_at_empty'),
    footerRows: footer === undefined ? undefined : Number(footer),
    fillsMerged: flag('fill_merged'),
    isAllText: flag('all_varchar') ?? false,
    ignoresErrors: flag('ignore_errors') ?? false,
  }
}
