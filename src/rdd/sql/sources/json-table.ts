import { badContent } from '../../../base/bad-content.ts'
import { isWideEncoding } from '../../../base/text-bytes.ts'
import { reader } from '../../duckdb/input-views.ts'
import { literal } from '../../duckdb/sql-text.ts'
import type { Column } from '../../plan/fragment.ts'
import { blockPieces, ofEachFile, ofSample, type FileLook, type Findings } from './file-look.ts'
import { passedOn } from './reader-options.ts'
import { checkableWhole, columnsOption, headOf, sampleOf, type Sample } from './text-sample.ts'

/** The keys of so many files are the columns, as in DuckDB. `union_by_name` looks at all. */
const SAMPLED_FILES = 32

type Form = 'empty' | 'lines' | 'document'

/** Files with an object on each line are read block by block. Arrays and objects over several lines are read whole. */
export async function jsonTable(look: FileLook): Promise<Findings> {
  const { files, options, database } = look
  const forms = await ofEachFile(look, async file => formOf(await headOf(file, 'json', options.encoding)))
  const filled = [...files.keys()].filter(index => forms[index] !== 'empty')
  if (filled.length === 0) throw badContent(files[0]!.path, 'it is empty, so it has no columns')
  // DuckDB does not tell which other forms of dates it has guessed, so tasks could not read them.
  const isoDates = ['dateformat', 'timestampformat']
    .filter(name => !options.passed.has(name))
    .map(name => `${name} = 'iso'`)
  const isNamed = options.passed.has('columns')
  const sampled = isNamed
    ? filled.slice(0, 1)
    : options.isByName || options.sampleRows === Infinity
      ? filled
      : filled.slice(0, SAMPLED_FILES)
  const samples: Sample[] = []
  for (const index of sampled) {
    const rows = forms[index] === 'lines' || isNamed ? options.sampleRows / sampled.length : Infinity
    samples.push(await sampleOf([files[index]!], look, { format: 'json', headBytes: 0, rows }))
  }
  const paths = samples.map(({ path }) => path)
  const detecting = [
    ...passedOn(options),
    ...(isNamed ? [] : [...isoDates, 'sample_size = -1', 'maximum_sample_files = -1']),
  ]
  const describe = (some: string[]): Promise<Column[]> =>
    database.describe(`FROM ${reader('json', some, detecting)}`)
  const columns = await describe(paths).catch(async (error: unknown) => {
    for (const [at, path] of paths.entries())
      await ofSample(files[sampled[at]!]!.path, path, describe([path]))
    throw error
  })
  // DuckDB calls the one column so where values are no objects, or have too many different keys.
  const hasRecords = columns.length > 1 || columns[0]!.name !== 'json'
  const common = [
    ...passedOn(options, ['columns', 'auto_detect', 'records']),
    `records = ${options.passed.get('records') ?? literal(String(hasRecords))}`,
  ]
  const isSure =
    isNamed || (sampled.length === filled.length && samples.every(({ isComplete }) => isComplete))
  const guessedWhole = isSure
    ? []
    : await checkableWhole(columns, named => reader('json', paths, [...common, named]), database)
  return {
    columns,
    guessedWhole,
    readings: ['newline_delimited', 'auto'].map(format => ({
      names: columns.map(({ name }) => name),
      options: [
        ...common,
        columnsOption(columns, guessedWhole),
        ...(options.passed.has('format') ? [] : [`format = '${format}'`]),
      ],
      headOptions: [],
    })),
    readingOf: forms.map(form => (form === 'lines' ? 0 : 1)),
    pieces: filled.flatMap(index => {
      const file = files[index]!
      return blockPieces(
        file,
        index,
        forms[index] === 'lines' &&
          !file.packed &&
          file.cut !== 'binary' &&
          !isWideEncoding(options.encoding),
      )
    }),
  }
}

function formOf(head: string): Form {
  const [first = '', second = ''] = head
    .trim()
    .split('\n', 2)
    .map(line => line.trim())
  if (first === '') return 'empty'
  const isObject = first.startsWith('{') && first.endsWith('}')
  return isObject || (first.startsWith('[') && first.endsWith(']') && second.startsWith('['))
    ? 'lines'
    : 'document'
}
