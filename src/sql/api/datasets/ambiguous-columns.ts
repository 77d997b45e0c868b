import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { Dataset } from '../../../rdd/dataset/dataset.ts'
import { spellingOf } from '../../../rdd/io/formats/schema/marked-texts.ts'
import { ancestry, parentsOf, type Lineage } from '../../../rdd/lineage/lineage.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import type { TypedRows } from './typed-source.ts'

/** The error for using a column as dates or numbers, by the column's name. */
type Errors = Map<string | number, string>

interface AmbiguousColumn {
  column: string | number
  /** One of its values, such as `1.200` or `03/04/2026`. */
  example: string
  error: string
  /** The columns whose types the user has declared for its reader. */
  declared: readonly (string | number)[]
}

/** Marks the texts of `mesh.csv()` that have several readings as dates or numbers, as SQL's reader marks its own. */
export async function withAmbiguities<Column extends TypedColumn>(
  { lineage }: Dataset,
  { markedTexts = [] }: Pick<TypedRows, 'markedTexts'>,
  columns: Column[],
  options: AbortOptions,
): Promise<Column[]> {
  if (lineage.op === 'files' && !columns.some(({ type }) => type.kind === 'text')) return columns
  const errors =
    lineage.op === 'files'
      ? await errorsByName(lineage, options)
      : await errorsBySpelling(lineage, markedTexts, options)
  return columns.map(column => {
    const { name, type } = column
    const ambiguous = errors.get(name)
    return ambiguous && type.kind === 'text' ? { ...column, type: { ...type, ambiguous } } : column
  })
}

/** For the reader itself, whose columns are those of its files. */
async function errorsByName(reader: Lineage, options: AbortOptions): Promise<Errors> {
  const errors: Errors = new Map()
  for await (const { column, error } of ambiguousColumns(reader, options)) errors.set(column, error)
  return errors
}

/**
 * Functions may have renamed or converted a column, so after them it is recognized by the spelling of its values.
 * @param markedTexts The first string of each column that is written like `1.200` or `03/04/2026`.
 */
async function errorsBySpelling(
  lineage: Lineage,
  markedTexts: NonNullable<TypedRows['markedTexts']>,
  options: AbortOptions,
): Promise<Errors> {
  const errors: Errors = new Map()
  if (markedTexts.length === 0) return errors
  for await (const { column, example, error, declared } of ambiguousColumns(lineage, options))
    for (const [name, text] of markedTexts) {
      const isAlike = spellingOf(text) === spellingOf(example) && !declared.includes(name)
      if (isAlike && (name === column || !errors.has(name))) errors.set(name, error)
    }
  return errors
}

/** Those of all readers in a lineage. */
async function* ambiguousColumns(lineage: Lineage, options: AbortOptions): AsyncGenerator<AmbiguousColumn> {
  const steps = ancestry(lineage, each => (each.marks.made ? [each.marks.made.lineage] : parentsOf(each)))
  for (const step of steps) {
    if (step.op !== 'files' || step.inference === undefined || step.marks.files === undefined) continue
    const { declared } = step.inference
    for (const [column, { example, error }] of await step.inference.ambiguities(step.marks.files, options))
      yield { column, example, error, declared }
  }
}
