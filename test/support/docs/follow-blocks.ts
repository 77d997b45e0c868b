import { execFile } from 'node:child_process'
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { programOf, type ReadmeBlock } from '../readme-blocks.ts'
import { tempFolder } from '../temp-folder.ts'
import { PACKAGE } from '../package/tested-package.ts'

const ROOT = join(import.meta.dirname, '../../..')
const TIMEOUT_MS = 200_000
/** A first line such as `// report.ts`, `# prices.csv` or `-- load.sql`. */
const FILE_NAME = /^(?:\/\/|#|--) ([\w./-]+\.\w+)\n/
/** Matches the line that a program from `programOf` prints for each documented result. */
const RESULT = /^\[".*",".*",\d+\]$/

/** Whether a block is a whole program, not an excerpt or a file that a command uses. */
export function isProgram({ language, code }: ReadmeBlock): boolean {
  return (
    language === 'ts' &&
    code.includes("from 'shoal'") &&
    !FILE_NAME.test(code) &&
    !/export default|from 'vitest'/.test(code)
  )
}

/** Whether a block is saved as the file that its first line names. */
export function isFile({ code }: ReadmeBlock): boolean {
  return FILE_NAME.test(code)
}

/**
 * Makes `folder` a project as `npm init -y` writes it, with the tested package installed as `shoal`.
 * @param packages Those of the checkout that it has too.
 */
export async function createProject(folder: string, packages: readonly string[] = []): Promise<void> {
  await mkdir(join(folder, 'node_modules/.bin'), { recursive: true })
  await symlink(PACKAGE, join(folder, 'node_modules/shoal'))
  await symlink('../shoal/bin/shoal.js', join(folder, 'node_modules/.bin/shoal'))
  for (const name of packages)
    await symlink(join(ROOT, 'node_modules', name), join(folder, 'node_modules', name))
  await writeFile(join(folder, 'package.json'), '{ "name": "reader", "type": "commonjs" }')
}

/**
 * Executes the code blocks of a page in one shell, as a reader would: saves files, and runs programs and `sh` blocks. A
 * `text` block is the expected output of the previous block, and `…` in it matches anything.
 * @returns the combined stdout
 */
export async function followBlocks(
  blocks: readonly ReadmeBlock[],
  folder: string,
  env: Record<string, string> = {},
  timeoutMs = TIMEOUT_MS,
): Promise<string> {
  await using scratch = await tempFolder('page')
  const outputOf = ({ line }: ReadmeBlock): string => join(scratch.path, `${line}.out`)
  const steps = blocks.filter(block => isFile(block) || block.language !== 'text')
  const script = ['set -e -o pipefail']
  for (const block of steps) {
    const command = await commandOf(block, join(scratch.path, `${block.line}.in`))
    script.push(`echo 'block at line ${block.line}' >&2`, `{\n${command}\n} > '${outputOf(block)}'`)
  }
  await writeFile(join(scratch.path, 'page.sh'), script.join('\n'))
  const PATH = [
    join(folder, 'node_modules/.bin'),
    dirname(process.execPath),
    join(ROOT, 'node_modules/.bin'),
    process.env['PATH'],
  ].join(delimiter)
  const shell = promisify(execFile)('bash', [join(scratch.path, 'page.sh')], {
    cwd: folder,
    env: { ...process.env, ...env, PATH },
    timeout: timeoutMs,
  })
  shell.child.stdin?.end()
  await shell
  let printed = ''
  for (const block of steps) {
    const next = blocks[blocks.indexOf(block) + 1]
    const shown = next?.language === 'text' && !isFile(next) ? next.code : undefined
    const output = await readFile(outputOf(block), 'utf8')
    checkOutput(block, output, shown)
    printed += output
  }
  return printed
}

async function commandOf(block: ReadmeBlock, input: string): Promise<string> {
  const [header, name] = FILE_NAME.exec(block.code) ?? []
  if (header !== undefined && name !== undefined) {
    await writeFile(input, block.code.slice(header.length))
    return `mkdir -p '${dirname(name)}'\ncp '${input}' '${name}'`
  }
  if (block.language === 'sh') return block.code
  if (!isProgram(block)) throw new Error(`the block at line ${block.line} is not a file, program or command`)
  await writeFile(input, programOf(block, 'shoal').code)
  return `cp '${input}' line-${block.line}.mjs\nnode --no-warnings line-${block.line}.mjs`
}

function checkOutput(block: ReadmeBlock, output: string, shown: string | undefined): void {
  let lines = output.split('\n')
  if (isProgram(block)) {
    const results: [string, string, number][] = lines
      .filter(line => RESULT.test(line))
      .map(line => JSON.parse(line))
    expect(results, `line ${block.line}`).toHaveLength(programOf(block, 'shoal').shown)
    expect(results.length > 0 || shown !== undefined, `line ${block.line} shows a result`).toBe(true)
    for (const [expected, actual, line] of results) expect(actual, `line ${line}`).toBe(expected)
    lines = lines.filter(line => !RESULT.test(line))
  }
  if (shown === undefined) return
  const printed = lines
    .map(line => line.trimEnd())
    .join('\n')
    .trimEnd()
  const pattern = shown
    .trimEnd()
    .split('…')
    .map(part => RegExp.escape(part))
    .join('[^]*')
  // `toBe` prints a readable difference, which a pattern would not.
  if (!new RegExp(`^${pattern}$`).test(printed)) expect(printed, `line ${block.line}`).toBe(shown.trimEnd())
}
