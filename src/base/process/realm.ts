import vm from 'node:vm'

/**
 * Jest loads a test and all that it imports, Shoal included, into a `node:vm` context. That *realm* has its own `Object`,
 * `Date` and `Error`, while Node's modules and native add-ons keep making those of the main realm.
 */

export const mainGlobal: typeof globalThis = vm.runInThisContext('globalThis')

/** The context into which Shoal was loaded, for compiling code whose values Shoal handles. Undefined in the main realm. */
export const ownContext: vm.Context | undefined = mainGlobal === globalThis ? undefined : findContext()

/** Node forwards reads of a context's globals to the object that `createContext` got, so a getter sees that object. */
function findContext(): vm.Context | undefined {
  const key = 'shoal.context'
  const holders: object[] = []
  Object.defineProperty(globalThis, key, {
    configurable: true,
    get(this: object) {
      holders.push(this)
    },
  })
  Reflect.get(globalThis, key)
  Reflect.deleteProperty(globalThis, key)
  return holders.find(each => vm.isContext(each))
}

const SHARED_CLASSES = /^(\w*Error|Promise|Date|RegExp|Map|Set|\w+\d\w*Array)$/

/**
 * Lets `instanceof` accept the main realm's errors, promises and collections, as it does in a plain program. Otherwise
 * Shoal and its dependencies would take a missing file for an unknown failure, and not wait for a promise of `node:fs`.
 */
export function acceptMainRealm(): void {
  if (mainGlobal === globalThis) return
  const isInstance = Function.prototype[Symbol.hasInstance]
  for (const name of Object.getOwnPropertyNames(mainGlobal).filter(each => SHARED_CLASSES.test(each))) {
    const [own, main]: unknown[] = [Reflect.get(globalThis, name), Reflect.get(mainGlobal, name)]
    if (typeof own !== 'function' || own === main) continue
    Reflect.defineProperty(own, Symbol.hasInstance, {
      configurable: true,
      // Subclasses inherit this method.
      value(this: Function, value: unknown): boolean {
        return isInstance.call(this, value) || (this === own && isInstance.call(main, value))
      },
    })
  }
}
