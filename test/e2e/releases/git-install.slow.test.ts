import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { CHECKOUT } from '../../support/package/tested-package.ts'
import { tempFolder } from '../../support/temp-folder.ts'

/** npm clones the last commit, installs its development packages, builds it, and installs the result. */
const TIMEOUT_MS = 900_000

const PROGRAM = `
import { createLocal } from 'shoal'
await using local = createLocal()
console.log(JSON.stringify(await local.sql('select 6 * 7 as answer').collect()))
`

test(
  'an install from a git URL builds the bundle and its types',
  { timeout: TIMEOUT_MS },
  async ({ signal }) => {
    await using folder = await tempFolder('git-install')
    const run = (command, ...args) => promisify(execFile)(command, args, { cwd: folder.path, signal })
    await writeFile(join(folder.path, 'package.json'), '{ "type": "module" }')
    await writeFile(join(folder.path, 'program.js'), PROGRAM)

    await run('npm', 'install', '--no-audit', '--prefer-offline', `git+${pathToFileURL(CHECKOUT).href}`)

    expect(existsSync(join(folder.path, 'node_modules/shoal/src'))).toBe(false)
    expect(existsSync(join(folder.path, 'node_modules/shoal/dist/index.d.ts'))).toBe(true)
    expect((await run(process.execPath, 'program.js')).stdout).toBe('[{"answer":42}]\n')
  },
)
