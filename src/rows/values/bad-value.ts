/** An error that the user's values caused. Task errors recognize its stack by this function's name, and hide Shoal's frames. */
export function badValue(message: string): TypeError {
  return new TypeError(message)
}
