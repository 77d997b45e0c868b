/** A package that closures depend on. */
export interface PackageDependency {
  name: string
  /** The version of the package where the closure was captured; undefined when the package is not there. */
  version?: string
  /**
   * The real path of its folder in the program. If set, the package is shipped; otherwise peers must have it installed.
   */
  root?: string
}

/** The packages that a shared variable's encoded value depends on. A closure that holds these bytes needs them too. */
export const packagesInBytes = new WeakMap<object, readonly PackageDependency[]>()
