/**
 * Timeouts for Neutron operations that normally take seconds. With the provider's default, the operator would wait 10
 * minutes without output when a network or security group cannot be deleted because a port still uses it.
 */
export const NEUTRON_TIMEOUTS = { create: "2m", delete: "2m" };

/**
 * Timeouts for security groups and their rules. The OpenStack provider supports no create timeout for these resources,
 * and would warn about each one.
 */
export const SECURITY_GROUP_TIMEOUTS = { delete: NEUTRON_TIMEOUTS.delete };
