import { unescapeFolder } from '../../../base/paths/output-layout.ts'

/**
 * The partition columns of a directory whose folders spell whole numbers as `year=2025.0`, as Spark does for a DOUBLE and
 * as queries did up to 0.5.0. An append keeps that spelling, so that one value has one folder.
 */
export type PointZeroFolders = readonly {
  column: string
  /** If the column has both spellings, the numbers that have only the one with `.0`, such as `'2025'`. */
  numbers: 'all' | readonly string[]
}[]

export const WHOLE_NUMBER = /^-?\d+$/

/** Lists one directory for each partition column, so the cost does not grow with the files of a large output. */
export async function findPointZeroFolders(
  path: string,
  partitionBy: readonly string[],
  namesIn: (directory: string) => Promise<string[]>,
): Promise<PointZeroFolders> {
  const [column, ...inner] = partitionBy
  if (column === undefined) return []
  const folders = (await namesIn(path)).filter(name => unescapeFolder(name).startsWith(`${column}=`))
  if (folders.length === 0) return []
  const below = await findPointZeroFolders(`${path}/${folders[0]}`, inner, namesIn)
  const values = folders.map(name => name.slice(name.indexOf('=') + 1))
  const plain = new Set(values.filter(value => WHOLE_NUMBER.test(value)))
  const numbers = values
    .flatMap(value => (value.endsWith('.0') ? value.slice(0, -2) : []))
    .filter(value => WHOLE_NUMBER.test(value) && !plain.has(value))
  if (numbers.length === 0) return below
  return [{ column, numbers: plain.size === 0 ? 'all' : numbers }, ...below]
}

/** Whether the folder of this value ends in `.0`. A string names its folder as it is. */
export function hasPointZero(folders: PointZeroFolders, column: string, value: unknown): boolean {
  const numbers = folders.find(each => each.column === column)?.numbers
  if (numbers === undefined || !(Number.isSafeInteger(value) || typeof value === 'bigint')) return false
  return numbers === 'all' || numbers.includes(String(value))
}
