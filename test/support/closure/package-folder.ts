import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** A temporary folder with installed packages and programs that import them. It is removed on disposal. */
export class PackageFolder implements Disposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'shoal-packages-'))

  get url(): string {
    return pathToFileURL(this.directory).href
  }

  /** @param files Contents by path within the package. package.json is generated from `manifest`. */
  install(name: string, manifest: object, files: Readonly<Record<string, string>>): void {
    const root = join('node_modules', name)
    this.write(join(root, 'package.json'), JSON.stringify({ name, version: '1.0.0', ...manifest }))
    for (const [path, text] of Object.entries(files)) this.write(join(root, path), text)
  }

  write(path: string, text: string): string {
    const file = join(this.directory, path)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, text)
    return file
  }

  /** Writes a module to the folder, imports it, and returns its exports. */
  async program<T>(path: string, text: string): Promise<T> {
    return (await import(pathToFileURL(this.write(path, text)).href)) as T
  }

  [Symbol.dispose](): void {
    rmSync(this.directory, { recursive: true, force: true })
  }
}
