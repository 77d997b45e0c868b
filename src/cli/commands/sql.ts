import type { Command } from 'commander'
import { invalidOption } from '../../base/errors.ts'
import { wholeNumber } from '../settings.ts'
import { command } from './command-builder.ts'

export function sqlCommand(): Command {
  return command(
    'sql',
    "Run SQL. Queries in DuckDB's dialect read tables and CSV, JSON, Parquet and .xlsx files; statements such as CREATE, INSERT, MERGE and COPY write.",
  )
    .argument(
      '[query]',
      'statements separated by semicolons, as one quoted argument (default: read from stdin)',
    )
    .option('-f, --file <file>', 'read the statements from a local file')
    .choice(
      '--format <format>',
      'output format (default: table; with --out, from its extension, or parquet)',
      ['table', 'csv', 'tsv', 'json', 'jsonl', 'parquet'],
    )
    .option('--escape-formulas', "in CSV and TSV, put ' before text that a spreadsheet would evaluate")
    .option('--out <path>', 'save the result as part files in this mesh or s3:// directory')
    .option('--overwrite', 'replace existing output at --out')
    .option(
      '--max-rows <count>',
      'maximum rows in table output (default: 100 on a terminal, else all)',
      wholeNumber('--max-rows', 1, 1e9),
    )
    .option(
      '--table <name=path>',
      'register a file, directory or glob as a table (repeatable)',
      named('--table'),
    )
    .option(
      '--value <name=text>',
      'bind the query parameter $name; put the query in single quotes, so that the shell does not expand it (repeatable)',
      named('--value'),
    )
    .option('--time-zone <zone>', 'time zone, such as Europe/Berlin (default: UTC)')
    .option('--explain', 'show the query plan without running it')
    .conflicts('out', 'format')
    .option('--analyze', 'run the query and show its plan with actual sizes and times; --json has sizes only')
    .conflicts('out', 'format')
    .examples(
      'shoal sql "select origin, avg(delay) from \'/flights/*.parquet\' group by origin order by 2 desc limit 10"',
      'shoal sql "create table sales as from \'/raw/2025/*.csv\'"',
      'shoal sql "from \'/flights\'" --format csv > flights.csv',
      'shoal sql --file report.sql --table sales=/sales/2025 --value city=Oslo --out /report',
    )
    .runs(async () => (await import('../sql/run-sql.ts')).runSql)
}

export function typesCommand(): Command {
  return command('types', 'Print TypeScript declarations of the stored tables and views.')
    .argument(
      '[table...]',
      'only these tables and views; a check of the printed file then ignores the others',
    )
    .option('--check <file>', 'compare the tables with a file of declarations, and fail if they differ')
    .examples(
      'shoal types > tables.d.ts',
      'shoal types events users > tables.d.ts',
      'shoal types --check tables.d.ts',
    )
    .runs(async () => (await import('../sql/run-types.ts')).runTypes)
}

/** A parser for repeatable `NAME=TEXT` options. */
function named(option: string): (text: string, before?: Record<string, string>) => Record<string, string> {
  return (text, before = {}) => {
    const at = text.indexOf('=')
    if (at > 0) return { ...before, [text.slice(0, at)]: text.slice(at + 1) }
    const reason = `it must have the form NAME=VALUE, not ${JSON.stringify(text)}`
    throw invalidOption(option, reason)
  }
}
