import { hasCode } from '../../../../base/errors.ts'
import { damageOf, isTruncation } from '../corrupt-files.ts'
import type { CsvColumn, CsvColumns } from './csv-columns.ts'
import { CsvInput } from './csv-input.ts'
import { ambiguityText, ambiguousUse, commonEvidence } from './csv-notation.ts'
import type { CommonSchema, CsvOptions } from './csv-options.ts'
import type { CsvType } from './csv-types.ts'
import { spelt, type ColumnKey } from './csv-warnings.ts'
import type { FileInput } from '../file-input.ts'

/** Schema inference on the requester, before tasks read the files. */

/** The sampled files share one byte budget. Tasks warn about unsampled files that differ. */
const SAMPLED = { filesMax: 64, bytes: 256 * 1024, atOnce: 16 } as const

/** A column that stays text because its values have several readings. */
interface AmbiguousColumn {
  example: string
  /** For using it as dates or numbers. */
  error: string
}

/** The delimiter of a file, detected unless the options set it. */
export async function csvDelimiter(input: FileInput, options: CsvOptions): Promise<string> {
  return (await new CsvInput(input, { ...options, types: false, infer: false }).head()).syntax.delimiter
}

/** Infers one type per column across files. Files without values are ignored, and conflicts widen to string. */
export async function commonSchema(
  inputs: readonly FileInput[],
  options: CsvOptions,
): Promise<Required<CommonSchema> & { ambiguities: Map<ColumnKey, AmbiguousColumn> }> {
  const count = Math.min(inputs.length, SAMPLED.filesMax)
  const sampled = Array.from(
    { length: count },
    (_, i) => inputs[Math.round((i * (inputs.length - 1)) / Math.max(1, count - 1))]!,
  )
  const sampleBytes = Math.floor(SAMPLED.bytes / count)
  const found = new Map<FileInput, CsvColumns>()
  for (let at = 0; at < count; at += SAMPLED.atOnce) {
    const heads = sampled.slice(at, at + SAMPLED.atOnce).map(input =>
      new CsvInput(input, options).head({}, sampleBytes).catch((error: unknown) => {
        // The task that reads the file reports it.
        if (!hasCode(error, 'BAD_CONTENT')) throw error
      }),
    )
    for (const [i, head] of (await Promise.all(heads)).entries())
      if (head !== undefined) found.set(sampled[at + i]!, head.columns)
  }
  const evidence = commonEvidence(Array.from(found.values(), columns => columns.sampled))
  const samples = Array.from(found, ([input, columns]) => ({
    input,
    columns: columns.beside(evidence).all.filter(({ source }) => source === 'sample'),
  }))
  const types = new Map<string | number, CsvType>()
  const trusted = options.ignoreCorruptFiles === true ? await withoutGarbled(samples) : samples
  for (const { key, type } of trusted.flatMap(({ columns }) => columns))
    types.set(key, (types.get(key) ?? type) === type ? type : 'string')
  const ambiguities = new Map<ColumnKey, AmbiguousColumn>()
  for (const { key, ambiguity } of trusted.flatMap(({ columns }) => columns))
    if (ambiguity)
      ambiguities.set(key, {
        example: ambiguity.example,
        error: ambiguousUse(key, ambiguityText(ambiguity, spelt)),
      })
  return { types: [...types], evidence, ambiguities }
}

interface Sample {
  input: FileInput
  /** Those whose type was inferred. */
  columns: readonly CsvColumn[]
}

/**
 * A damaged compressed file may decompress to garbage, which would make columns text in all files. Checking a file means
 * reading all of it, so only one that would change a column's type is checked.
 */
async function withoutGarbled(samples: readonly Sample[]): Promise<Sample[]> {
  const typed = new Set(
    samples.flatMap(({ columns }) => columns.flatMap(({ key, type }) => (type === 'string' ? [] : [key]))),
  )
  const trusted: Sample[] = []
  for (const sample of samples) {
    const changed = sample.columns.filter(({ key, type }) => type === 'string' && typed.has(key))
    const damage = changed.length > 0 ? await damageOf(sample.input) : undefined
    if (damage !== undefined && !isTruncation(damage)) continue
    for (const { key } of changed) typed.delete(key)
    trusted.push(sample)
  }
  return trusted
}
