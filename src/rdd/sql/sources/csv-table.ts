import { badContent } from '../../../base/bad-content.ts'
import { isWideEncoding } from '../../../base/text-bytes.ts'
import { reader } from '../../duckdb/input-views.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { sniffDialect, TYPE_OPTIONS, type Dialect } from './csv-dialect.ts'
import { blockPieces, commonColumns, ofEachFile, type FileLook, type Findings } from './file-look.ts'
import { checkableWhole, columnsOption, headOf, sampleOf, type Sample } from './text-sample.ts'

/** Files that begin with the same header. */
interface Kind extends Dialect {
  path: string
  sample: Sample
  files: number[]
}

/** Of each file's beginning so much is kept, beside its first line, until the files are sorted by their headers. */
const KEPT_HEAD_CHARS = 8_192

/** Sniffs once for all files that have the same header, so that all tasks read by the same rules and types. */
export async function csvTable(look: FileLook): Promise<Findings> {
  const { files, options } = look
  const heads = await ofEachFile(look, async file => {
    const head = await headOf(file, 'csv', options.encoding)
    return head.slice(0, head.indexOf('\n') + KEPT_HEAD_CHARS)
  })
  const kinds: Kind[] = []
  const readingOf = files.map(() => -1)
  for (let left = [...files.keys()].filter(index => heads[index]!.trim() !== ''); left.length > 0;) {
    const kind = await kindOfFirst(left, heads, look)
    for (const index of kind.files) readingOf[index] = kinds.length
    kinds.push(kind)
    left = left.filter(index => readingOf[index]! < 0)
  }
  if (kinds.length === 0) throw badContent(files[0]!.path, 'it is empty, so it has no columns')
  // A header alone would make all columns text.
  const filled = kinds.filter(({ sample, headLines }) => sample.lines > headLines)
  const columns = await commonColumns(filled.length > 0 ? filled : kinds, look)
  const types = new Map(columns.map(({ name, type }) => [folded(name), type]))
  for (const kind of kinds)
    kind.columns = kind.columns.map(({ name, type }) => ({ name, type: types.get(folded(name)) ?? type }))
  const guessedWhole = await guessedIn(kinds, look)
  return {
    columns,
    guessedWhole,
    readingOf,
    readings: kinds.map(kind => ({
      names: kind.columns.map(({ name }) => name),
      options: [...kind.options, columnsOption(kind.columns, guessedWhole)],
      headOptions: kind.headOptions,
      quoting: kind.quoting,
    })),
    pieces: files.flatMap((file, index) => {
      const quoting = kinds[readingOf[index]!]?.quoting
      if (quoting === undefined) return []
      // Blocks end outside of the usual quotes only. Where that misleads, DuckDB finds a quote that is not closed.
      const mayCut = !file.packed && file.cut !== 'binary' && !isWideEncoding(options.encoding)
      const isLenient = options.passed.has('ignore_errors') || options.passed.has('strict_mode')
      const isSure = quoting.quote === '' || (file.cut === 'csv' && quoting.quote + quoting.escape === '""')
      const hasOpenLine = heads[index]!.split('\n')
        .slice(0, -1)
        .some(line => line.split(quoting.quote).length % 2 === 0)
      return blockPieces(file, index, mayCut && (isSure || !(isLenient || hasOpenLine)))
    }),
  }
}

async function kindOfFirst(left: readonly number[], heads: readonly string[], look: FileLook): Promise<Kind> {
  const first = left[0]!
  const { path } = look.files[first]!
  const sniff = async (files: number[], headBytes: number): Promise<Kind> => {
    const sample = await sampleOf(
      files.map(index => look.files[index]!),
      look,
      { format: 'csv', headBytes, rows: look.options.sampleRows },
    )
    return { ...(await sniffDialect(path, heads[first]!, sample.path, look)), path, sample, files }
  }
  const alone = await sniff([first], 0)
  const headerOf = (index: number): string =>
    heads[index]!.split('\n', alone.headLines)
      .map(line => `${line}\n`)
      .join('')
  const header = headerOf(first)
  const files = left.filter(index => headerOf(index) === header)
  return files.length > 1 && alone.sample.isComplete ? await sniff(files, header.length) : { ...alone, files }
}

/** Columns whose type the user has named are read as DuckDB reads them. */
async function guessedIn(kinds: readonly Kind[], { database, options }: FileLook): Promise<string[]> {
  if (kinds.every(({ sample }) => sample.isComplete)) return []
  const named = folded(TYPE_OPTIONS.map(name => options.passed.get(name) ?? '').join(''))
  let common: string[] | undefined
  for (const kind of kinds) {
    const read = (columns: string): string =>
      reader('csv', [kind.sample.path], [...kind.options, ...kind.headOptions, columns])
    common = (await checkableWhole(kind.columns, read, database)).filter(
      name => common?.includes(name) ?? true,
    )
  }
  const keys = Array.from(named.matchAll(/(?:'([^']*)'|"([^"]*)"|(\w+))\s*:/g), ([, ...forms]) =>
    forms.join(''),
  )
  return named.startsWith('[') ? [] : (common ?? []).filter(name => !keys.includes(folded(name)))
}
