/**
 * Links the checkout's Node into `node_modules/.bin`. The packages for all platforms name that command, and npm 10, which
 * comes with Node 20 and 22, removes it when it skips those of other platforms. Plain JavaScript, for an older Node.
 */
import { existsSync, readFileSync, rmSync, symlinkSync } from 'node:fs'

const modules = new URL('../../node_modules/', import.meta.url)
const link = new URL('.bin/node', modules)
const { optionalDependencies } = JSON.parse(readFileSync(new URL('package.json', import.meta.url), 'utf8'))
const installed = Object.keys(optionalDependencies).find(name =>
  existsSync(new URL(`${name}/bin/node`, modules)),
)

if (installed !== undefined && !existsSync(link)) {
  rmSync(link, { force: true })
  symlinkSync(`../${installed}/bin/node`, link)
}
