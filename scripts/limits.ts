import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/**
 * The tables of timers and limits in docs/constants.md, from the `config.ts` of each folder: names, values, and what
 * their comments say. `node scripts/limits.ts` regenerates them; a test checks that they are up to date.
 */

const FILES = [
  'src/gossip/config.ts',
  'src/dht/config.ts',
  'src/rdd/config.ts',
  'src/rdd/shared/shared-config.ts',
  'src/closure/config.ts',
  'src/rdd/task/config.ts',
  'src/rdd/io/remote/config.ts',
  'src/node/config.ts',
  'src/node/status/config.ts',
  'src/node/executor/shuffle/config.ts',
  'src/net/config.ts',
  'src/base/process/helper-thread.ts',
  'src/node/packages/config.ts',
  'src/node/run-config.ts',
  'src/web/config.ts',
  'src/web/api/config.ts',
  'src/cli/notebook/config.ts',
]
const DOCUMENT = 'docs/constants.md'

const pathOf = (file: string): string => fileURLToPath(new URL(`../${file}`, import.meta.url))

async function limitsTables(): Promise<string> {
  const tables: string[] = []
  for (const file of FILES) {
    const source = readFileSync(pathOf(file), 'utf8')
    const exported = (await import(pathOf(file))) as Record<string, unknown>
    // In the order of the file, not of the alphabet.
    for (const [, name = ''] of source.matchAll(/^export const (\w+)/gm)) {
      const value = exported[name]
      if (typeof value === 'object' && value !== null) tables.push(table(file, name, value, source))
      else tables.push(table(file, name, { [name]: value }, source))
    }
  }
  return tables.join('\n')
}

export async function constantsPage(): Promise<string> {
  const intro =
    'The defaults of all timers and limits. Names give the unit. `node scripts/limits.ts` generates this page.'
  return `# Constants\n\n${intro}\n\n${await limitsTables()}`
}

function table(file: string, name: string, options: object, source: string): string {
  const rows = Object.entries(options).map(
    ([option, value]) => `| \`${option}\` | ${shown(value)} | ${commentOf(source, name, option)} |`,
  )
  return `## \`${name}\` in \`${file}\`\n\n| option | value | meaning |\n| --- | --- | --- |\n${rows.join('\n')}\n`
}

function shown(value: unknown): string {
  const text = JSON.stringify(value)
  return typeof value === 'object' ? `\`${text}\`` : text
}

/** What stands before the option in the object itself, or else in the interface that is nearest above it. */
function commentOf(source: string, name: string, option: string): string {
  const at = source.indexOf(`export const ${name}`)
  const inside = source.slice(at, source.indexOf('\n}', at) + 1)
  const own =
    last(inside, option) ??
    (option === name ? last(source.slice(0, at + 200), `export const ${name}`) : undefined)
  const text = own ?? last(source.slice(0, at), option) ?? ''
  return text
    .replace(/\s*\n\s*\*\s?/g, ' ')
    .trim()
    .replace(/\s*@default.*$/, '')
    .replaceAll('|', '\\|')
}

function last(text: string, option: string): string | undefined {
  const end = [...text.matchAll(new RegExp(`\\*/\\s*${option}\\b`, 'g'))].at(-1)?.index
  return end === undefined ? undefined : text.slice(text.lastIndexOf('/**', end) + 3, end)
}

if (import.meta.main) writeFileSync(pathOf(DOCUMENT), await constantsPage())
