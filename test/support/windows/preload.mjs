/**
 * Makes a client on Linux handle paths as on Windows, for `node --import`. Shoal's sources and the program's own ES modules get
 * `path.win32`, the platform `win32`, and a file system in which every drive letter stands for the root. As under some
 * editors, the working directory has its letter in lower case, while modules have it in upper case.
 *
 * Node's loader, npm packages and the code around DuckDB keep the real paths.
 */
import childProcess from 'node:child_process'
import fs from 'node:fs'
import module from 'node:module'
import { win32 } from 'node:path'
import url from 'node:url'

const ROOT = new URL('../../../', import.meta.url).href
const SCHEME = 'windows:'

const real = path => (typeof path === 'string' ? path.replace(/^[a-z]:/i, '').replaceAll('\\', '/') : path)
const onDrive = (path, like = '') => (/^[a-z]:/i.exec(like)?.[0] ?? 'C:') + path.replaceAll('/', '\\')
const realUrl = href => href?.replace(/^file:\/\/\/[a-z]:/i, 'file://')
const cwd = () => onDrive(process.cwd(), 'c:')

const WITH_TWO_PATHS = /^(rename|link|symlink|copyFile|cp)(Sync)?$/

function realArgument(given) {
  if (given instanceof URL) return new URL(realUrl(given.href))
  return typeof given?.cwd === 'string' ? { ...given, cwd: real(given.cwd) } : given
}

/** Its functions take paths of Windows. */
function translated(library) {
  const wrap = (name, call) => {
    const paths = WITH_TWO_PATHS.test(name) ? 2 : 1
    return (...args) => call(...args.map((each, at) => realArgument(at < paths ? real(each) : each)))
  }
  return Object.fromEntries(
    Object.entries(library).map(([name, value]) => [
      name,
      typeof value === 'function' && /^[a-z]/.test(name) ? wrap(name, value) : value,
    ]),
  )
}

const files = translated(fs)
files.realpathSync = Object.assign(path => onDrive(fs.realpathSync(real(path)), path), {
  native: path => onDrive(fs.realpathSync(real(path))),
})
files.mkdtempSync = prefix => onDrive(fs.mkdtempSync(real(prefix)))

const promises = translated(fs.promises)
promises.realpath = async path => onDrive(await fs.promises.realpath(real(path)))
promises.glob = async function* (pattern, options) {
  const drive = /^[a-z]:/i.exec(pattern)?.[0] ?? ''
  for await (const path of fs.promises.glob(real(pattern), realArgument(options)))
    yield drive + path.replaceAll('/', '\\')
}
promises.open = async (path, ...rest) => {
  const handle = await fs.promises.open(real(path), ...rest)
  if ((await handle.stat()).isDirectory())
    handle.sync = () => Promise.reject(Object.assign(new Error('EPERM: fsync'), { code: 'EPERM' }))
  return handle
}

function createRequire(from) {
  const require = module.createRequire(from.startsWith('file:') ? realUrl(from) : real(from))
  return Object.assign(id => require(id.startsWith('file:') ? id : real(id)), require, {
    resolve: id => onDrive(require.resolve(real(id))),
    cache: new Proxy(require.cache, { get: (cache, file) => cache[real(file)] }),
  })
}

const resolve = (...paths) => win32.resolve(cwd(), ...paths)

const LIBRARIES = {
  'node:path': { ...win32, resolve, relative: (from, to) => win32.relative(resolve(from), resolve(to)) },
  'node:fs': files,
  'node:fs/promises': promises,
  'node:child_process': translated(childProcess),
  'node:module': Object.assign({}, module, { createRequire }),
  'node:url': {
    ...url,
    pathToFileURL: path =>
      url.pathToFileURL(resolve(path) + (/.[\\/]$/.test(path) ? '\\' : ''), { windows: true }),
    fileURLToPath(given, options) {
      if (options !== undefined) return url.fileURLToPath(given, options)
      return url.fileURLToPath(String(given).replace(/^file:\/\/\/(?![a-z]:)/i, '$&C:/'), { windows: true })
    },
  },
}
globalThis[SCHEME] = { libraries: LIBRARIES, cwd }

const isProgram = href =>
  href.startsWith('file:') && !href.startsWith(ROOT) && !href.includes('/node_modules/')
const isSimulated = href =>
  isProgram(href) ||
  (href.startsWith(ROOT) && /^(scripts|src\/(?!sql\/(?!streams)))/.test(href.slice(ROOT.length)))

module.registerHooks({
  resolve(specifier, context, next) {
    const { parentURL = '' } = context
    if (specifier in LIBRARIES && isSimulated(parentURL))
      return { url: SCHEME + specifier, shortCircuit: true }
    const found = next(realUrl(specifier), { ...context, parentURL: realUrl(context.parentURL) })
    return isProgram(found.url) ? { ...found, url: found.url.replace('file://', '$&/C:') } : found
  },
  load(href, context, next) {
    if (href.startsWith(SCHEME)) {
      const name = href.slice(SCHEME.length)
      const source = `const library = globalThis['${SCHEME}'].libraries['${name}']
        export default library
        export const { ${Object.keys(LIBRARIES[name]).join()} } = library`
      return { format: 'module', source, shortCircuit: true }
    }
    const loaded = next(realUrl(href), context)
    if (!isSimulated(href)) return loaded
    const source = Buffer.from(loaded.source)
      .toString()
      .replaceAll('process.platform', "String('win32')")
      .replaceAll('process.cwd()', `globalThis['${SCHEME}'].cwd()`)
    return { format: loaded.format, source }
  },
})
