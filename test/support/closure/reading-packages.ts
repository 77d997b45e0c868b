import type { PackageFolder } from './package-folder.ts'

/** Installs packages that read environment variables. */
export function installReadingPackages(project: PackageFolder): void {
  project.install(
    'settings',
    { dependencies: { lookup: '*' } },
    {
      'index.js': `const { lookup } = require('lookup')
        let cached
        exports.get = name => lookup(process.env, name) ?? 'default'
        exports.direct = name => process.env[name]
        exports.has = name => name in process.env
        exports.once = () => (cached ??= process.env.LAZY ?? 'default')
        exports.need = name => { if (!process.env[name]) throw new Error('no key'); return 1 }
        exports.fill = name => { if (!Object.hasOwn(process.env, name)) process.env[name] = 'filled' }`,
    },
  )
  project.install('lookup', {}, { 'index.js': 'exports.lookup = (object, key) => object[key]' })
  project.install(
    'eager',
    { dependencies: { 'eager-data': '*' }, main: 'index.mjs' },
    {
      'index.mjs': `import { env } from 'node:process'
        import data from 'eager-data'
        export const rates = () => [data.rate, env.HELD]
        export const unused = () => process.env.UNREAD`,
    },
  )
  project.install('eager-data', {}, { 'index.js': 'exports.rate = process.env.AT_LOAD' })
}
