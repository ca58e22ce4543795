// An OpenID Connect provider for TestSingleSignOn. Its arguments are its own URL and the console's URL.
// Any name can sign in. The names in the table "attacks" get a damaged ID token.
import { generateKeyPairSync, sign } from "node:crypto";
import { createRequire } from "node:module";

const tools = createRequire(new URL("../../../../node/api/console/", import.meta.url));
const { default: Provider } = await import(tools.resolve("oidc-provider"));
const [issuer, redirect] = process.argv.slice(2);
const newKey = () => generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey;
const key = newKey();

const provider = new Provider(issuer, {
  clients: [{ client_id: "tandem", client_secret: "a secret/with+symbols", redirect_uris: [redirect] }],
  jwks: { keys: [key.export({ format: "jwk" })] },
  pkce: { required: () => true },
  claims: { email: ["email"], groups: ["groups"] },
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({ sub, email: `${sub}@example.com`, groups: [sub === "guest" ? "guests" : "noc"] }),
  }),
});

const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");
const signed = (text, key) => `${text}.${sign("sha256", Buffer.from(text), key).toString("base64url")}`;
let firstToken;
const attacks = {
  forged: (header, claims) => signed(`${header}.${encode(claims)}`, newKey()),
  unsigned: (_, claims) => `${encode({ alg: "none" })}.${encode(claims)}.`,
  expired: (header, claims) => signed(`${header}.${encode({ ...claims, exp: claims.iat - 60 })}`, key),
  replayed: () => firstToken,
};

provider.use(async (ctx, next) => {
  if (ctx.path === "/auth") {
    // Forget the previous person, so that each sign-in asks for a name.
    ctx.cookies.set("_session");
    delete ctx.req.headers.cookie;
  }
  await next();
  ctx.set("Content-Security-Policy", "style-src 'unsafe-inline'"); // the pages would fetch a font from the internet
  if (!ctx.body?.id_token) return;
  firstToken ??= ctx.body.id_token;
  const [header, payload] = ctx.body.id_token.split(".");
  const claims = JSON.parse(Buffer.from(payload, "base64url"));
  ctx.body.id_token = attacks[claims.sub]?.(header, claims) ?? ctx.body.id_token;
});
provider.listen(new URL(issuer).port, "127.0.0.1");
