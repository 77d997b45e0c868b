import { sqlInvalid } from '../../duckdb/sql-errors.ts'

/** Options of readers that mean the same for all formats. */
export const TABLE_OPTIONS = [
  'union_by_name',
  'filename',
  'hive_partitioning',
  'hive_types',
  'hive_types_autocast',
]

/** Reads options that are true or false. @throws SQL_INVALID */
export function flagsOf(values: ReadonlyMap<string, string>): (name: string) => boolean | undefined {
  return name => {
    const value = values.get(name)
    if (value === undefined) return undefined
    if (!/^(?:true|false|[01])$/i.test(value)) throw sqlInvalid(`${name} is true or false, not ${value}`)
    return /true|1/i.test(value)
  }
}
