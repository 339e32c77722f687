const SENSITIVE_NAME = /vault|\.(?:key|pem|env)$/i;
const SENSITIVE_WORD =
  /secret|passw(?:or)?d|passphrase|credential|token|(?:private|api|access)[\s_-]?key/i;
const URL_WITH_PASSWORD = /:\/\/[^\s/:@]{0,100}:[^\s/@]{1,200}@/;

/** Returns whether a key's name or one of its values suggests that it holds a credential. */
export function looksSensitive(name: string, values: readonly string[]): boolean {
  const isSensitive = (text: string): boolean =>
    SENSITIVE_WORD.test(text) || URL_WITH_PASSWORD.test(text);
  return SENSITIVE_NAME.test(name) || [name, ...values].some(isSensitive);
}
