/** Equal factories, which differ in how often this module can call them. */

function single() {
  let n = 0
  return { inc: () => ++n, get: () => n }
}
export const once = single()

const arrow = () => {
  let n = 0
  return { inc: () => ++n, get: () => n }
}
function main() {
  return arrow()
}
export const onceInMain = main()

function double() {
  let n = 0
  return { inc: () => ++n, get: () => n }
}
export const twice = { inc: double().inc, get: double().get }

function looped() {
  let n = 0
  return { inc: () => ++n, get: () => n }
}
export let inLoop
for (let i = 0; i < 2; i++) inLoop = looped()

export function exported() {
  let n = 0
  return { inc: () => ++n, get: () => n }
}
export const fromExported = exported()

function inner() {
  let n = 0
  return { inc: () => ++n, get: () => n }
}
const helper = () => inner()
export const throughHelper = { inc: helper().inc, get: helper().get }
