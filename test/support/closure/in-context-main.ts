/** Runs a module in a `node:vm` context together with Shoal's sources, as Jest does. Packages stay in the main realm. */
import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'
import vm from 'node:vm'

const intrinsics = new Set<string>(vm.runInNewContext('Object.getOwnPropertyNames(globalThis)'))
const context = vm.createContext({ ArrayBuffer, Uint8Array, console })
for (const name of Object.getOwnPropertyNames(globalThis))
  if (!intrinsics.has(name) && !name.endsWith('Storage')) context[name] = Reflect.get(globalThis, name)

const modules = new Map<string, Promise<vm.Module>>()
let linking: Promise<unknown> = Promise.resolve()

function moduleAt(specifier: string, parent: { identifier: string }): Promise<vm.Module> {
  const path = specifier === 'shoal' ? import.meta.resolve('../../../src/index.ts') : specifier
  const isSource = /^(\.|file:)/.test(path)
  const url = isSource ? new URL(path, parent.identifier).href : path
  return modules.getOrInsertComputed(url, async () => (isSource ? compile(url) : await fromMainRealm(url)))
}

function compile(url: string): vm.Module {
  return new vm.SourceTextModule(stripTypeScriptTypes(readFileSync(fileURLToPath(url), 'utf8')), {
    context,
    identifier: url,
    initializeImportMeta: meta => Object.assign(meta, { url }),
    importModuleDynamically: run,
  })
}

async function fromMainRealm(specifier: string): Promise<vm.Module> {
  const exports: Record<string, unknown> = await import(specifier)
  const module: vm.SyntheticModule = new vm.SyntheticModule(
    Object.keys(exports),
    () => Object.entries(exports).forEach(([name, value]) => module.setExport(name, value)),
    { context },
  )
  return module
}

async function run(specifier: string, parent: { identifier: string }): Promise<vm.Module> {
  const module = await moduleAt(specifier, parent)
  // Graphs that share modules cannot be linked at the same time.
  await (linking = linking.then(() => (module.status === 'unlinked' ? module.link(moduleAt) : undefined)))
  await module.evaluate()
  return module
}

await run(pathToFileURL(process.argv[2]!).href, { identifier: import.meta.url })
