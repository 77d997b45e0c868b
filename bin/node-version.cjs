// Plain JavaScript on purpose: an older Node must be able to read this file and say what it needs.
// Up to 26.12.0, JSON.parse can return the wrong name for a key with an escape.
const NEEDED = [26, 13]

/** An error that names the version of Node that is missing; undefined when this one will do. */
exports.nodeTooOld = function nodeTooOld() {
  const { node } = process.versions
  const [major, minor] = node.split('.').map(Number)
  if (major > NEEDED[0] || (major === NEEDED[0] && minor >= NEEDED[1])) return undefined
  const needed = NEEDED.join('.')
  const error = new Error(`shoal needs Node ${needed} or newer; this is Node ${node}.`)
  return Object.assign(error, { code: 'NODE_TOO_OLD', details: { version: node, needed } })
}

function unsupported(platform, message) {
  return Object.assign(new Error(message), { code: 'PLATFORM_UNSUPPORTED', details: { platform } })
}

/**
 * An error if this is one of the named runtimes, which claim a version of Node but lack parts of it.
 * @param {...('Bun' | 'Deno')} names
 */
exports.otherRuntime = function otherRuntime(...names) {
  const name = names.find(each => each.toLowerCase() in process.versions)
  if (name === undefined) return undefined
  const platform = name.toLowerCase()
  const found = `${name} ${process.versions[platform]}`
  return unsupported(
    platform,
    `Shoal needs Node, and this is ${found}: run the program with node, and commands with npx shoal.`,
  )
}

/** An error if a bundler has moved this file: Shoal loads its modules, and starts its threads, by their paths. */
exports.bundled = function bundled() {
  const { existsSync } = process.getBuiltinModule('node:fs')
  if (typeof __dirname === 'string' && existsSync(`${__dirname}/node-version.cjs`)) return undefined
  return unsupported(
    'bundle',
    "Shoal cannot run inside a bundle, so keep it external. In Next.js, add serverExternalPackages: ['shoal'] to " +
      'next.config. In esbuild, pass --packages=external or --external:shoal.',
  )
}
