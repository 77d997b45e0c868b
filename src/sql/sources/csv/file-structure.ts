import { optionNeeded } from '../../../base/content/bad-content.ts'
import { offsetAfterLines } from '../../../rdd/io/formats/csv/csv-shape.ts'
import {
  DELIMITERS,
  doubtText,
  inferStructure,
  isSavedFile,
  STRUCTURE_RECORDS,
  type CsvStructure,
  type GivenStructure,
} from '../../../rdd/io/formats/csv/csv-structure.ts'
import type { Reading } from '../../../rdd/plan/fragment.ts'
import type { TextForm } from '../files/clean-text.ts'
import type { InspectedFile, InspectionContext } from '../files/file-inspection.ts'
import { checkColumnCount } from '../files/record-limits.ts'
import { firstLinesOf } from '../files/text-sample.ts'

export const DELIMITER_OPTIONS = ['delim', 'sep', 'delimiter', 'separator']

/** The structure of a CSV file, and how its text is cleaned for DuckDB. */
export interface FileStructure extends CsvStructure {
  form: TextForm & Required<Pick<Reading, 'headLines' | 'quoting'>>
}

/** Applies the inference that `csv()` has too, with the options of SQL's reader. @throws BAD_CONTENT, SQL_REFUSED */
export async function structureOf(file: InspectedFile, context: InspectionContext): Promise<FileStructure> {
  const { encoding, syntax: spelling, declared, skipsEmptyRows } = context.options
  const given = await givenStructure(file.path, context)
  const text = await firstLinesOf(file, encoding, (given.skip ?? 0) + STRUCTURE_RECORDS)
  const structure = inferStructure(text, given)
  const { doubt, syntax, skip, headLines, width } = structure
  if (doubt !== undefined)
    throw optionNeeded(
      file.path,
      doubtText(doubt, options => spelling.options(options)),
    )
  checkColumnCount(file.path, width, 'read it with csv() as an RDD')
  const body = text.slice(offsetAfterLines(text, skip))
  // The only column of a file may have commas without quotes.
  const hasBareCommas = width === 1 && !given.delimiter && !given.isSaved && /^[^"\n]*,/m.test(body)
  const delimiter = (hasBareCommas && DELIMITERS.find(each => !body.includes(each))) || syntax.delimiter
  const keepsUnusedColumns =
    skipsEmptyRows === false || declared?.columns.some(({ name }) => /^column\d+$/.test(name))
  // Padding and delimiters at the ends of lines are removed byte by byte, which needs a delimiter of one ASCII character.
  const isRewritable = /^[\t!-~]$/.test(delimiter) && !given.comment
  const endsWithDelimiters =
    structure.endsWithDelimiters && isRewritable && !keepsUnusedColumns && !given.names
  const names = Array.from({ length: width - (endsWithDelimiters ? structure.unusedColumns : 0) }, () => '')
  const skipsDelimiterLines = skipsEmptyRows ?? (!given.isSaved && structure.header === 'yes')
  const form = {
    names,
    headLines,
    quoting: { delimiter, quote: syntax.quote, escape: syntax.escape },
    ...(skipsDelimiterLines && { skipsDelimiterLines }),
    ...(structure.isPadded && isRewritable && !given.delimiter && { isPadded: true }),
    ...(endsWithDelimiters && { endsWithDelimiters }),
    // DuckDB would parse the quotes of a title while it skips it.
    ...(syntax.quote !== '' &&
      text.slice(0, -body.length).includes(syntax.quote) && { quotedTitleLines: skip }),
  }
  return { ...structure, form }
}

async function givenStructure(
  path: string,
  { options, database }: InspectionContext,
): Promise<GivenStructure> {
  const { passed, declared, hasHeader } = options
  const optionText = async (...names: string[]): Promise<string | undefined> => {
    const sql = names.map(name => passed.get(name)).find(each => each !== undefined)
    return sql && (await database.rows<[string]>(`SELECT coalesce((${sql})::VARCHAR, '')`))[0]![0]
  }
  const columns = passed.get('columns')
  // In the argument of a table function such as repeat(), DuckDB lets types stand without quotes.
  const keys =
    columns && `SELECT unnest(json_keys(to_json(columns))) FROM repeat(${columns}, 1) AS given(columns)`
  const schema = declared?.option === 'schema' && hasHeader === false ? declared.columns : undefined
  const quote = await optionText('quote')
  const skip = await optionText('skip')
  return {
    delimiter: (await optionText(...DELIMITER_OPTIONS))?.replace('\\t', '\t') || undefined,
    quote,
    escape: await optionText('escape'),
    comment: await optionText('comment'),
    skip: skip === undefined ? undefined : Number(skip) || 0,
    header: hasHeader,
    names: keys ? (await database.rows<[string]>(keys)).flat() : schema?.map(({ name }) => name),
    trustsQuotes: quote !== undefined,
    isSaved: isSavedFile(path),
  }
}
