import { stripVTControlCharacters } from 'node:util'
import { ShoalError } from '../../../base/errors.ts'
import type { Mesh } from '../../../node/index.ts'
import { helpOn } from '../../repl/assist/help.ts'
import { OPERATOR_COMMANDS } from '../../repl/operator-commands.ts'
import { listTables } from '../../sql/list-tables.ts'
import { bundleOf } from '../display/bundle.ts'
import { preformatted } from '../display/markup.ts'
import { SHOW } from '../display/showable.ts'

interface DotCommand {
  help: string
  /** Gives the value that the cell shows. */
  run: (mesh: () => Promise<Mesh>, argument: string, signal: AbortSignal) => Promise<unknown>
}

const NO_TABLES = "no table has a name yet: CREATE TABLE or mesh.registerTable('sales', '/sales') gives one"

const OTHER_HELP = [
  ['!command', 'A line of the shell: !shoal fs ls /'],
  ['mesh', 'Datasets and files: mesh.range(100), mesh.textFile(path), mesh.fs.ls(path)'],
  ['plot', "A chart: plot(rows, { x: 'year', y: 'price' })"],
  ['display', 'Shows a value in the middle of a cell: display(rows)'],
  ['html', 'Your own HTML: html`<b>${name}</b>`'],
  ['clear', 'Lets the next output replace what the cell has shown: clear()'],
] as const

const DOT_COMMANDS: ReadonlyMap<string, DotCommand> = new Map([
  ...Object.entries(OPERATOR_COMMANDS).map(([name, { help, run }]): [string, DotCommand] => [
    name,
    {
      help,
      run: async (mesh, argument, signal) =>
        preformatted(stripVTControlCharacters(await run(await mesh(), argument, signal))),
    },
  ]),
  [
    'sql',
    {
      help: "SQL, which may have many lines: .sql select * from '/sales.csv'",
      run: async (mesh, text, signal) => {
        const result = await (await mesh()).execute(text, { asText: true, signal })
        if (result.command !== 'SELECT') return preformatted(result.message)
        try {
          const bundle = await bundleOf(result.table, signal)
          return { [SHOW]: () => bundle }
        } catch (error) {
          const { withEarlierEffects } = await import('../../../sql/serving.ts')
          throw withEarlierEffects(error, result)
        }
      },
    },
  ],
  [
    'tables',
    {
      help: 'The stored and registered tables, with their columns',
      run: async (mesh, _argument, signal) => {
        const tables = await listTables(await mesh(), signal)
        return tables.length > 0 ? tables : preformatted(NO_TABLES)
      },
    },
  ],
  [
    'help',
    {
      help: 'This list, or the reference of a function or method: .help df.sample',
      run: async (_mesh, subject) => preformatted(subject === '' ? helpText() : helpOn(subject)),
    },
  ],
])

export const DOT_NAMES: readonly string[] = [...DOT_COMMANDS.keys()].map(name => `.${name}`)

/** @throws SYNTAX_ERROR */
export function dotCommand(name: string): DotCommand {
  const command = DOT_COMMANDS.get(name)
  if (command !== undefined) return command
  const reason = `there is no command .${name}, and a cell cannot continue the one before. There are ${DOT_NAMES.join(', ')}`
  throw new ShoalError('SYNTAX_ERROR', { file: 'cell', reason }, reason)
}

function helpText(): string {
  const commands = [...DOT_COMMANDS].map(([name, { help }]) => [`.${name}`, help] as const)
  return [...commands, ...OTHER_HELP].map(([name, help]) => `${name.padEnd(10)}${help}`).join('\n')
}
