    'recovery_min_apply_delay': '2147483s'
