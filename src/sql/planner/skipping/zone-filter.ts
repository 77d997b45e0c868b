import type { Binder } from '../../parser/binding/binder.ts'
import type { Expression } from '../../parser/tree.ts'
import type { InputSplit, StoredTable } from '../steps/relation.ts'
import { leadingZones, type ScanLimit } from './leading-zones.ts'
import { ZoneConditions } from './zone-conditions.ts'
import { NO_STATISTICS, type Zone, type ZoneMap } from './zone.ts'

/**
 * Data skipping for one reference to a table: drops the zones, which are files and row groups, that cannot affect the
 * result. The SQL stays as it is.
 *
 *   FROM t WHERE year = 2024 AND id > 100
 *
 *   tasks get only the files in `year=2024`, and of those only the row groups whose greatest id exceeds 100
 */
export class ZoneFilter {
  readonly #conditions: readonly Expression[]
  readonly #limit: ScanLimit | undefined
  readonly #tests: ZoneConditions

  /**
   * @param conditions Over the table's columns by their own names, without volatile functions.
   * @param limit Applies to the rows that satisfy the conditions.
   */
  constructor(conditions: readonly Expression[], binder: Binder, limit?: ScanLimit) {
    this.#conditions = conditions
    this.#limit = limit
    this.#tests = new ZoneConditions(binder, limit !== undefined)
  }

  /** The zones to read, in their order. */
  async needed<Each extends Zone>(map: ZoneMap<Each>): Promise<readonly Each[]> {
    let { zones } = map
    const partial = new Set<Zone>()
    for (const condition of this.#conditions) {
      const test = await this.#tests.of(condition, { ...map, zones })
      zones = zones.filter(zone => {
        const match = test(zone)
        if (match === 'some') partial.add(zone)
        return match !== 'none'
      })
    }
    return this.#limit === undefined ? zones : leadingZones({ ...map, zones }, partial, this.#limit)
  }

  /** The table with only the splits to read. */
  async narrowed(table: StoredTable): Promise<StoredTable> {
    const { columns, scan, splits } = table
    const needed = await this.needed({
      zones: splits.map(split => zoneOf(split, table)),
      stored: columns.filter(({ name }) => !scan.constants.includes(name)),
      partitions: scan.constants.map(name => columns.find(each => each.name === name)!),
      savesLookups: false,
    })
    return needed.length === splits.length ? table : { ...table, splits: needed.map(({ split }) => split) }
  }
}

function zoneOf(split: InputSplit, { scan }: StoredTable): Zone & { split: InputSplit } {
  const { constants, deletionVector, onlyRows } = scan.files[split.file]!
  return {
    split,
    file: split.file,
    // A file of which only some rows are read promises none to a LIMIT.
    rows: onlyRows === undefined ? (split.rows ?? 0) : 0,
    deletedRows: deletionVector?.cardinality ?? 0,
    values: constants,
    statistics: column => split.statistics?.of(column) ?? NO_STATISTICS,
  }
}
