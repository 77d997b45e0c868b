import { SLICES_MAX } from '../../rdd/plan/fragment.ts'
import type { Database } from '../duckdb/database.ts'
import { noRows } from '../duckdb/sql-text.ts'
import type { TypedFragment } from '../duckdb/typed-plan.ts'
import { isOutOfMemory } from './memory-errors.ts'
import { decodedBytesOfFiles, hasLongRows, viewOf, type InputFile, type StagedInput } from './staged-input.ts'

/**
 * Runs a task slice by slice, and splits slices that do not fit. A scan is split between its files, which keeps the
 * order and reads each once. Other inputs, and a single file, are split by a hash, as in a Grace hash join.
 */

const FAN_OUT = 4

interface Slice {
  /** Its files of the fragment's `linearInput`. */
  files: readonly InputFile[]
  /** It has the rows whose hash has this remainder. */
  remainder: number
  modulus: number
  /** The most slices into which it may still be split. */
  budget: number
}

export function canSlice({ splitBy = [], linearInput }: TypedFragment): boolean {
  return splitBy.length > 0 || linearInput !== undefined
}

/**
 * Computes a task's rows into tables, which spill as needed. Each slice has its own, because a vector ends with its table.
 * @param options.sliceBytes The decoded size of a slice of long rows.
 * @param options.isSplit If false, runs the whole input as one slice, without retries.
 * @returns the query that reads the rows
 */
export async function computeInSlices(
  database: Database,
  fragment: TypedFragment,
  inputs: readonly StagedInput[],
  { sliceBytes, isSplit }: { sliceBytes: number; isSplit: boolean },
): Promise<string> {
  const { sql, columns, splitBy = [], linearInput } = fragment
  const sliced = inputs.filter(
    ({ name }) => name === linearInput || splitBy.some(({ input }) => input === name),
  )
  const files = inputs.find(({ name }) => name === linearInput)?.files ?? []
  const whole: Slice = { files, remainder: 0, modulus: 1, budget: isSplit ? SLICES_MAX : 1 }
  const bytes = decodedBytesOfFiles(sliced.flatMap(input => input.files))
  const firstFanOut = Math.max(FAN_OUT, hasLongRows(inputs) ? Math.ceil(bytes / sliceBytes) : 0)
  const pending = split(whole, firstFanOut, splitBy.length > 0)
  const results: string[] = []
  while (pending.length > 0) {
    const slice = pending.shift()!
    const table = `__result${results.length}`
    for (const input of sliced) await database.run(viewOf(input.name, rowsOfSlice(input, slice, fragment)))
    await database.run(`CREATE OR REPLACE TEMP TABLE ${table} AS ${noRows(columns)}`)
    try {
      await database.run(`INSERT INTO ${table} FROM (${sql})`)
      results.push(`FROM ${table}`)
    } catch (error) {
      const parts = split(slice, FAN_OUT, splitBy.length > 0)
      if (!isOutOfMemory(error) || parts.length === 1) throw error
      pending.unshift(...parts)
    }
  }
  return results.join(' UNION ALL ')
}

/** Returns a single slice if it cannot be split. */
function split(slice: Slice, fanOut: number, hasHash: boolean): Slice[] {
  const { files, remainder, modulus } = slice
  const isByFiles = files.length > 1
  if (!isByFiles && !hasHash) return [slice]
  const count = Math.min(fanOut, slice.budget, isByFiles ? files.length : Infinity)
  const budget = Math.floor(slice.budget / count)
  const firstFile = (part: number): number => Math.floor((part * files.length) / count)
  return Array.from({ length: count }, (_, part) =>
    isByFiles
      ? { ...slice, budget, files: files.slice(firstFile(part), firstFile(part + 1)) }
      : { files, budget, remainder: remainder + part * modulus, modulus: count * modulus },
  )
}

function rowsOfSlice(input: StagedInput, slice: Slice, { splitBy = [], linearInput }: TypedFragment): string {
  const { modulus, remainder } = slice
  const files = input.name === linearInput ? slice.files : input.files
  const hash = splitBy.find(each => each.input === input.name)?.hash
  if (hash === undefined || modulus === 1) return input.sqlOf(files)
  // Uses the high bits, because the hash modulo the bucket count has already selected the bucket.
  return input.sqlOf(files, { condition: `(${hash} >> 32) % ${modulus} = ${remainder}`, modulus })
}
