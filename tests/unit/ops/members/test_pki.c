/* SPDX-License-Identifier: BSD-2-Clause */
/* Certificates, and the CA's key on its way to the hosts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "ops/members/pki.h"

static void only_its_host_can_unseal_the_key(void **state)
{
	AUTO_KEY *ca_key = pki_new_ca_key(), *own = pki_new_host_key(), *other = pki_new_host_key();
	AUTO_KEY *other_ca_key = pki_new_ca_key(), *unsealed = NULL;
	AUTO_CERT *ca = pki_new_ca(ca_key), *other_ca = pki_new_ca(other_ca_key);
	json_auto_t *host = json_pack("{s:s}", "key", PKI_PUBLIC(own));
	struct keys_line a, b;

	assert_true(pki_seal(host, ca_key));
	assert_null(pki_unseal(host, other, ca));
	assert_null(pki_unseal(host, own, other_ca));
	unsealed = pki_unseal(host, own, ca);
	assert_true(pki_derive_key(ca_key, 2, &a) && pki_derive_key(unsealed, 2, &b));
	assert_memory_equal(&a, &b, sizeof(a));
	assert_true(pki_derive_key(other_ca_key, 2, &b));
	assert_memory_not_equal(&a, &b, sizeof(a));
}

static void a_certificate_is_due_near_its_end_and_before_its_start(void **state)
{
	AUTO_KEY *ca_key = pki_new_ca_key(), *key = pki_new_host_key();
	AUTO_CERT *ca = pki_new_ca(ca_key), *cert = pki_issue(key, "a", "fd00::1", ca, ca_key);
	AUTO_CERT *self_signed = pki_issue(key, "a", "10.0.0.1", NULL, NULL);

	assert_true(pki_is_issuer(ca, cert));
	assert_false(pki_is_issuer(ca, self_signed));
	assert_false(pki_is_due(cert) || pki_is_due(ca));
	X509_time_adj_ex(X509_getm_notAfter(cert), 90, 0, NULL);
	X509_time_adj_ex(X509_getm_notAfter(ca), 4 * 365, 0, NULL);
	assert_true(pki_is_due(cert) && pki_is_due(ca));
	X509_time_adj_ex(X509_getm_notBefore(self_signed), 1, 0, NULL);
	assert_true(pki_is_due(self_signed));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_its_host_can_unseal_the_key),
		cmocka_unit_test(a_certificate_is_due_near_its_end_and_before_its_start),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
