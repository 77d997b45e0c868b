import type { AbortOptions } from '../../base/time/deadline.ts'
import type { Dataset } from '../../rdd/dataset/dataset.ts'
import { spellingOf } from '../../rdd/io/formats/schema/marked-texts.ts'
import { ancestry, parentsOf } from '../../rdd/lineage/lineage.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import type { TypedRows } from './typed-source.ts'

/**
 * Marks the texts of `mesh.csv()` that have several readings as dates or numbers, as SQL's reader marks its own. Functions
 * may have renamed or converted a column, so after them it is recognized by the spelling of its values.
 */
export async function withAmbiguities<Column extends TypedColumn>(
  { lineage }: Dataset,
  { markedTexts = [] }: Pick<TypedRows, 'markedTexts'>,
  columns: Column[],
  options: AbortOptions,
): Promise<Column[]> {
  const isReader = lineage.op === 'files'
  if (isReader ? !columns.some(({ type }) => type.kind === 'text') : markedTexts.length === 0) return columns
  const errors = new Map<string | number, string>()
  for (const step of ancestry(lineage, each =>
    each.marks.made ? [each.marks.made.lineage] : parentsOf(each),
  )) {
    if (step.op !== 'files' || step.inference === undefined || step.marks.files === undefined) continue
    const { declared } = step.inference
    for (const [column, { example, error }] of await step.inference.ambiguities(step.marks.files, options)) {
      if (isReader) errors.set(column, error)
      else
        for (const [name, text] of markedTexts) {
          const isAlike = spellingOf(text) === spellingOf(example) && !declared.includes(name)
          if (isAlike && (name === column || !errors.has(name))) errors.set(name, error)
        }
    }
  }
  return columns.map(column => {
    const { name, type } = column
    const ambiguous = errors.get(name)
    return ambiguous && type.kind === 'text' ? { ...column, type: { ...type, ambiguous } } : column
  })
}
