import { execFile } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { nodeOf } from './own-node.ts'

/** Runs code with a local `mesh` of a release. @param command Its `shoal` command. @returns the files of its tables */
export async function tablesStoredBy(
  command: string,
  files: Record<string, string>,
  code: string,
): Promise<Record<string, Uint8Array>> {
  const program = `
    import { createLocal } from '${new URL('../src/index.ts', pathToFileURL(command)).href}'
    const mesh = createLocal({ files: ${JSON.stringify(files)}, onWarning() {} })
    ${code}
    const paths = mesh.files.list('/tables').filter(path => !path.endsWith('/'))
    console.log(JSON.stringify(paths.map(path => [path, Buffer.from(mesh.files.read(path)).toString('base64')])))
    await mesh.close()`
  const options = { maxBuffer: 2 ** 26, timeout: 120_000 }
  const { stdout } = await promisify(execFile)(
    nodeOf(command),
    ['--input-type=module', '-e', program],
    options,
  )
  const stored: [string, string][] = JSON.parse(stdout)
  return Object.fromEntries(stored.map(([path, text]) => [path, Buffer.from(text, 'base64')]))
}
