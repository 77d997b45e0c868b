import { cp, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

/** Text replacements by source file. Every occurrence of `from` is replaced. */
export type Changes = Readonly<Record<string, readonly (readonly [from: string, to: string])[]>>

/**
 * Copies this checkout and edits the copy, to simulate a later version.
 * @returns the path of its `shoal` command
 * @throws if a file does not contain the text to replace
 */
export async function otherBuild(folder: string, changes: Changes): Promise<string> {
  for (const name of ['src', 'bin', 'package.json'])
    await cp(join(ROOT, name), join(folder, name), { recursive: true })
  await symlink(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  for (const [file, pairs] of Object.entries(changes)) {
    const path = join(folder, file)
    let text = await readFile(path, 'utf8')
    for (const [from, to] of pairs) {
      if (!text.includes(from)) throw new Error(`${file} has no ${from}`)
      text = text.replaceAll(from, to)
    }
    await writeFile(path, text)
  }
  return join(folder, 'bin/shoal.js')
}
