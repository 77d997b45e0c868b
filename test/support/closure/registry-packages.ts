import type { PackageFolder } from './package-folder.ts'

/**
 * Installs `rules`, which knows classes by their identity as validators do, the polyfill `mirror`, which extends
 * `Reflect`, and `framework`, which imports that.
 */
export function installRegistryPackages(folder: PackageFolder): void {
  folder.install(
    'rules',
    {},
    {
      'index.js': `const rules = new WeakMap(), services = new Map()
      const add = (owner, rule) => void rules.set(owner, [...(rules.get(owner) ?? []), rule])
      const rule = test => (target, key) =>
        typeof key === 'object' ? add(key.metadata, [key.name, test]) : add(target.constructor, [key, test])
      const rulesOf = type => (type ? [...(rules.get(type) ?? rules.get(type[Symbol.metadata]) ?? []), ...rulesOf(Object.getPrototypeOf(type))] : [])
      exports.Min = least => rule(value => value >= least)
      exports.Nested = type => rule(value => value instanceof type())
      exports.broken = object => rulesOf(object.constructor).flatMap(([key, test]) => (test(object[key]) ? [] : key))
      exports.Service = name => type => void services.set(type, name)
      exports.register = (name, type) => void services.set(type, name)
      exports.nameOf = type => services.get(type) ?? 'unknown'
      exports.names = () => [...services.values()]
      exports.Partial = type => { class Part {}; rules.set(Part, rules.get(type).slice(1)); return Part }
      exports.double = n => 2 * n`,
    },
  )
  folder.install(
    'mirror',
    {},
    {
      'index.js': `const store = new WeakMap()
      Reflect.defineMetadata = (key, value, target, member) => void store.set(target, { ...store.get(target), [key + member]: value })
      Reflect.getMetadata = (key, target, member) => store.get(target)?.[key + member]
      Reflect.metadata = (key, value) => (target, member) => Reflect.defineMetadata(key, value, target, member)`,
    },
  )
  folder.install('framework', { dependencies: { mirror: '1.0.0' } }, { 'index.js': `require('mirror')` })
}
